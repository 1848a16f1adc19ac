package spooling

import (
	"errors"
	"io"

	"github.com/metaqio/metaq/internal/storage/spool"
)

// deliveryBytes is the size at which a delivery takes no further message. Sends of clients wait for no more than one such entry.
const deliveryBytes = 256 << 10

// cursor reads a file from wherever the leader asks.
type cursor struct {
	spool  *spool.Spool
	file   spool.Info
	reader *spool.Reader
	from   int64         // of the last read
	frames []spool.Frame // that were read, and may still be needed
}

// read returns consecutive messages, and the number of the first. That is above from if those between are lost.
func (c *cursor) read(from int64) (first int64, messages [][]byte, err error) {
	if c.reader == nil || from < c.from { // a leader may have lost entries in a power cut
		c.close()
		if c.reader, err = c.spool.Read(c.file.ID); err != nil {
			return 0, nil, err
		}
	}
	c.from, first = from, c.file.Messages
	for i, bytes := 0, 0; bytes < deliveryBytes; {
		if i == len(c.frames) {
			frame, err := c.reader.Next()
			if errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				return 0, nil, err
			}
			c.frames = append(c.frames, frame)
		}
		f := c.frames[i]
		switch {
		case f.First+int64(len(f.Items)) <= from:
			c.frames = c.frames[1:]
			continue
		case len(messages) == 0:
			first = max(f.First, from)
		case f.First != first+int64(len(messages)):
			return first, messages, nil
		}
		for rest := f.Items[max(from-f.First, 0):]; len(rest) > 0 && bytes < deliveryBytes; rest = rest[1:] {
			messages, bytes = append(messages, rest[0].Data), bytes+len(rest[0].Data)
		}
		i++
	}
	return first, messages, nil
}

func (c *cursor) close() {
	if c.reader != nil {
		_ = c.reader.Close() // it has only read
	}
	c.reader, c.frames = nil, nil
}
