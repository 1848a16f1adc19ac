package commitlog

import (
	"fmt"
	"slices"

	"github.com/metaqio/metaq/message"
)

// Append appends the frame as it lies in the log.
func (f *Frame) Append(dst []byte) []byte {
	at := len(dst)
	dst = append(slices.Grow(dst, f.Size)[:at+HeaderSize], f.Payload...)
	f.put(dst[at:])
	return dst
}

// Append writes whole frames of one segment that the caller has verified. They follow what was written before, or begin the next segment.
func (m *Importer) Append(pos message.Position, frames []byte) error {
	if rest := int64(pos - m.end); m.scan.seg != nil && rest != 0 {
		if pos != m.scan.seg.end() {
			return fmt.Errorf("%w: a frame at %d cannot follow %d", ErrPosition, pos, m.end)
		}
		if rest >= HeaderSize {
			pad := make([]byte, HeaderSize)
			putPad(pad, m.end, rest)
			if _, err := m.scan.seg.file.Load().WriteAt(pad, m.SegmentBytes-rest); err != nil {
				return err
			}
		}
		m.end = pos
	}
	return m.write(piece{pos, frames, m.Compress})
}
