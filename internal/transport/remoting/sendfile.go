package remoting

// FileRange is a part of an answer that the kernel sends from the page cache.
type FileRange interface {
	Range() (fd int, offset, size int64)
	// Resident reports whether the range can be sent without the disk. If not, Load is called on a goroutine of its own.
	Resident() bool
	// Load fails if the range must not be sent any more. The session is closed then.
	Load() error
	Close()
}

// FileRangeAt is a file range, with the index in Out before which it is sent.
type FileRangeAt struct {
	FileRange
	At int
}

// ranges are those that a session has not sent yet.
type ranges struct {
	list    []pendingRange
	bytes   int  // that are left of all
	before  int  // bytes of Out that precede the last
	loading bool // the first one is being read from the disk
}

type pendingRange struct {
	FileRange
	gap    int // bytes of Out between the range before and this one, that are not written yet
	sent   int64
	loaded bool
}

// SendsFiles reports whether [Session.PutWithFiles] may be called. Only the worker may call it.
func (s *Session) SendsFiles() bool { return s.sock.open() && s.tls == nil && !s.over && !s.gone }

// PutWithFiles sets Out to a slice that has one more frame, of which ranges of files are left out. The session closes them. Only the worker
// may call it.
func (s *Session) PutWithFiles(out []byte, files []FileRangeAt) {
	c := s.core
	c.countAnswers(s) // it could not find the end of this frame
	s.Out, s.walked = out, len(out)
	s.waiting--
	c.pass.framesOut++
	if s.files == nil {
		s.files, s.sentAt = new(ranges), c.now
	}
	r := s.files
	for _, f := range files {
		_, _, size := f.Range()
		gap := f.At - s.outAt - r.before
		r.list, r.bytes, r.before = append(r.list, pendingRange{FileRange: f.FileRange, gap: gap}), r.bytes+int(size), r.before+gap
	}
}

func (r *ranges) pending() int {
	if r == nil {
		return 0
	}
	return r.bytes
}

// close closes all ranges, except for one that is being loaded.
func (r *ranges) close() {
	for i := 0; r != nil && i < len(r.list); i++ {
		if i > 0 || !r.loading {
			r.list[i].Close()
		}
	}
}
