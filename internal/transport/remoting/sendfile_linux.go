//go:build !portable

package remoting

import (
	"syscall"

	"github.com/metaqio/metaq/internal/transport/eventloop"
)

func (s *sessionSocket) open() bool { return s.Socket != eventloop.Socket{} }

// writeWithFiles writes until the socket is full, a range has to be loaded, or all is written. It returns how much of Out that was, and how much of files.
func (l *loop) writeWithFiles(s *Session) (n, fileBytes int, errno syscall.Errno) {
	for r := s.files; len(r.list) > 0; r.list = r.list[1:] {
		f := &r.list[0]
		if f.gap > 0 {
			var written int
			written, errno = s.sock.WriteMore(s.Out[s.outAt+n:][:f.gap])
			if n, f.gap, r.before = n+written, f.gap-written, r.before-written; f.gap > 0 {
				return n, fileBytes, errno
			}
		}
		if r.loading || !f.loaded && !f.Resident() {
			l.load(s)
			return n, fileBytes, 0
		}
		fd, offset, size := f.Range()
		written, errno := s.sock.SendFile(fd, offset+f.sent, int(size-f.sent))
		if fileBytes, f.sent, r.bytes, f.loaded = fileBytes+written, f.sent+int64(written), r.bytes-written, false; f.sent < size {
			return n, fileBytes, errno
		}
		f.Close()
		*f = pendingRange{}
	}
	s.files = nil
	if s.outAt+n < len(s.Out) {
		var written int
		written, errno = s.sock.Write(s.Out[s.outAt+n:])
		n += written
	}
	return n, fileBytes, errno
}

// load reads the first range of a session from the disk. The page cache has dropped it while the peer took nothing, and the loop must not wait.
func (l *loop) load(s *Session) {
	r := s.files
	if r.loading {
		return
	}
	f := r.list[0].FileRange
	r.loading = true
	l.srv.wg.Go(func() {
		err := f.Load()
		resume := func() {
			r.loading, r.list[0].loaded = false, true
			if s.files != r {
				f.Close()
			} else if err != nil {
				l.end(s, err, true)
			}
		}
		if !s.Run(resume) {
			f.Close()
		}
	})
}
