package packed

import "github.com/metaqio/metaq/message"

// Packer packs the records of one log entry, and chooses their bases. The zero value is ready.
type Packer struct {
	bases [8]Base // the most recently started bases
	count int     // bases started so far
	last  int     // index of the base that was used last
}

// Reset begins the next entry.
func (p *Packer) Reset() {
	clear(p.bases[:min(p.count, len(p.bases))])
	p.count, p.last = 0, 0
}

// Pack appends a classic record, which states its position, as a member. If it returns false, the caller stores the record as it is, and keeps
// it unchanged until Reset.
func (p *Packer) Pack(dst, record []byte) (_ []byte, ok bool) {
	tailAt := message.TailAt(record)
	if tailAt < 0 || len(record) > MaxDistance || int(be.Uint32(record)) != len(record) {
		return dst, false
	}
	tail := record[tailAt:]
	base := p.find(record, tail)
	if base != nil && tailAt-len(base.head)-4 <= maxBody {
		if dst, ok = base.appendMember(dst, record, tail); ok {
			return dst, true
		}
	}
	var next Base
	if !next.Set(record) {
		return dst, false
	}
	if base == nil {
		p.last, p.count = p.count%len(p.bases), p.count+1
	}
	p.bases[p.last] = next
	return dst, false
}

// find returns the base of a record's topic, or nil.
func (p *Packer) find(record, tail []byte) *Base {
	if p.count > 0 && p.bases[p.last].hasTopicOf(record, tail) {
		return &p.bases[p.last]
	}
	for i := range min(p.count, len(p.bases)) {
		if p.bases[i].hasTopicOf(record, tail) {
			p.last = i
			return &p.bases[i]
		}
	}
	return nil
}
