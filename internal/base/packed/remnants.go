package packed

import (
	"hash/crc32"
	"iter"

	"github.com/metaqio/metaq/message"
)

// Remnant is a record that was recovered from possibly damaged bytes.
type Remnant struct {
	message.Record
	Size int              // as it is stored
	Base message.Position // of a member
	// Member says that the check has confirmed all of the record and of its base, except for the base's body. If that is damaged, CheckBody fails.
	Member bool
}

// End is the position behind the record.
func (r *Remnant) End() message.Position { return r.Position + message.Position(r.Size) }

// Remnants yields the readable records that begin in b[from:to], where b starts at log position pos. These are classic records whose stored
// position is right, and their members whose checksum is right. Each result is valid until the next.
func Remnants(b []byte, pos message.Position, from, to int) iter.Seq[*Remnant] {
	return func(yield func(*Remnant) bool) {
		var r Remnant
		for i := from; i < to; i++ {
			if r.read(b, pos, i) {
				i += r.Size - 1
				if !yield(&r) {
					return
				}
			}
		}
	}
}

func (r *Remnant) read(b []byte, pos message.Position, at int) bool {
	from := at - Distance(b[at:])
	if from < 0 || from+minRecord > len(b) || message.Position(be.Uint64(b[from+positionAt:])) != pos+message.Position(from) {
		return false
	}
	var err error
	if r.Size, err = r.Parse(b[from:]); err != nil || from == at {
		r.Member, r.Base = false, 0
		return err == nil
	}
	wholeBase := r.CheckBody() == nil
	r.Member, r.Base = true, r.Position
	var record []byte
	if record, r.Size = new(Expander).Expand(nil, b, at); r.Size == 0 {
		return false
	}
	if _, err := r.Parse(record); err != nil || (r.BodyCRC^crc32.ChecksumIEEE(r.Body))<<1 != 0 { // a repair may have set the top bit
		return false
	}
	if !wholeBase {
		r.BodyCRC |= 1 << 31
	}
	return true
}
