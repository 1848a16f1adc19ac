package commitlog

import (
	"bytes"
	"errors"
	"iter"
	"slices"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/base/packed"
	"github.com/metaqio/metaq/message"
)

// Of a damaged entry the whole messages are saved, where they lie. Only a record's body has a checksum of its own; the rest of it is believed when the
// entry's damage is seen somewhere else, and cannot have reached the record from there. docs/formats/log.md has the rules.

// suspectAt is the byte of a classic record that has the top bit of the body's CRC, and suspectBit is that bit, which is normally 0.
// Setting the bit excludes a record from salvage but leaves it identifiable.
const suspectAt, suspectBit = 8, 0x80

// remnant is a record in damaged bytes.
type remnant struct{ packed.Remnant }

func (r *remnant) span() Span { return Span{r.Position, r.End()} }

// garbled reports whether the record's names are not valid text.
func (r *remnant) garbled() bool {
	return slices.ContainsFunc([][]byte{r.Topic, r.Properties}, func(b []byte) bool { return !utf8.Valid(b) || bytes.IndexByte(b, 0) >= 0 })
}

// wouldBeDuplicated reports whether it is the copy of a half or delayed message. The command that ended the original is lost, so there
// would be two.
func (r *remnant) wouldBeDuplicated() bool {
	topic, _ := message.Property(r.Properties, message.PropertyRealTopic)
	return r.PreparedOffset != 0 || bytes.Equal(topic, r.Topic)
}

// remnants returns the readable records in b, which starts at pos, whose stored position matches their actual one.
func remnants(b []byte, pos message.Position) (found []remnant) {
	for r := range packed.Remnants(b, pos, 0, len(b)) {
		found = append(found, remnant{*r})
	}
	return found
}

// Saved yields the span and the record of each message that was salvaged in a frame with [FlagLost], in order.
func (f *Frame) Saved() iter.Seq2[Span, *message.Record] {
	return func(yield func(Span, *message.Record) bool) {
		if f.Flags&FlagLost == 0 || f.Count == 0 {
			return
		}
		for _, r := range remnants(f.Payload, f.Position+HeaderSize) {
			if r.CheckBody() == nil && !yield(r.span(), &r.Record) {
				return
			}
		}
	}
}

// unsaved returns the parts of a frame with [FlagLost] that are no salvaged message.
func (f *Frame) unsaved() (spans []Span) {
	from := f.Position
	for s := range f.Saved() {
		spans, from = append(spans, Span{from, s.From}), s.To
	}
	return slices.DeleteFunc(append(spans, Span{from, f.end()}), func(s Span) bool { return s.From == s.To })
}

// salvage returns where the whole messages of a gap lie.
func (f *finder) salvage(g *Gap) (saved []Span, err error) {
	var whole []remnant
	for _, r := range g.parts(f.size) {
		if f.at(r.pos) == nil {
			continue
		}
		b := make([]byte, r.size)
		if err := f.read(b, r.pos); err != nil {
			return nil, err
		}
		for pos := r.pos; len(b) > HeaderSize; {
			n := untilHeader(b, pos)
			whole = append(whole, wholeIn(b[:n], pos)...)
			b, pos = b[n:], pos+message.Position(n)
		}
	}
	if ok, err := f.inOrder(whole, g.To); !ok || err != nil {
		return nil, err
	}
	for _, r := range whole {
		saved = append(saved, r.span())
	}
	return saved, nil
}

// untilHeader is how much of b, where a frame began at a position, comes before the next header that can still be told.
func untilHeader(b []byte, pos message.Position) int {
	for i := HeaderSize; i+HeaderSize <= len(b); i++ {
		if hasMagic(b[i:]) && readHeader(b[i:]).Position == pos+message.Position(i) {
			return i
		}
	}
	return len(b)
}

// wholeIn returns the whole records of a damaged frame at a position, and of frames behind it whose headers are gone.
func wholeIn(b []byte, pos message.Position) (whole []remnant) {
	h, why := checkHeader(b, pos, int64(len(b)))
	if why == "" && h.Kind != KindMessages && h.Count == 0 {
		return nil
	}
	all := remnants(b[HeaderSize:], pos+HeaderSize)
	bases := map[message.Position]bool{} // that a member's check has confirmed; true once they are saved
	for _, r := range all {
		if r.Member {
			bases[r.Base] = false
		}
	}
	seen, garbled, next := why != "", 0, pos+HeaderSize // seen: damage, so far
	for i, r := range all {
		mistimed := why == "" && r.Position < h.end() && r.StoreTime != h.Time // one of the two is wrong
		confirmed := i > 0 && all[i-1].StoreTime == r.StoreTime || i+1 < len(all) && all[i+1].StoreTime == r.StoreTime
		seen = seen || mistimed || r.Position != next
		next = r.span().To
		_, noRecord := message.RecordSize(b[next-pos:])
		_, isBase := bases[r.Position]
		proven, followed := isBase || r.Member, noRecord == nil || i+1 < len(all) && all[i+1].Position == next
		switch {
		case r.CheckBody() != nil || !proven && mistimed && !confirmed:
			seen = true
		case !proven && r.garbled():
			garbled++
		case r.wouldBeDuplicated(), uint64(r.QueueOffset) > uint64(r.Position/packed.MinBytes): // the log never had so many
		case r.Member && !bases[r.Base]: // a header may overwrite the base
		case proven, followed, int(next-pos) == len(b), (seen || garbled > 0) && i == len(all)-1: // else the damage may begin in its properties
			whole = append(whole, r)
			if isBase {
				bases[r.Position] = true
			}
		}
	}
	// Where several are garbled, that may be how a producer writes them.
	if seen || garbled == 1 || len(all) != int(h.Count) || len(b) >= h.Size+HeaderSize {
		return whole
	}
	return nil
}

// errDecided ends a walk.
var errDecided = errors.New("enough was read")

// inOrder reports whether the offsets of records fit to each other, and to the next message of each queue in the log from a position on.
// One that is too large would hide whole messages behind it.
func (f *finder) inOrder(records []remnant, from message.Position) (ok bool, err error) {
	type queue struct {
		topic string
		id    int32
	}
	last := map[queue]*remnant{}
	ok = true
	meet := func(r *remnant) queue {
		q := queue{string(r.Topic), r.QueueID}
		if before := last[q]; before != nil {
			step := int64(r.QueueOffset - before.QueueOffset)
			ok = ok && step > 0 && step <= 1+int64(r.Position-before.span().To)/packed.MinBytes
		}
		return q
	}
	for i := range records {
		last[meet(&records[i])] = &records[i]
	}
	var v verifier
	for _, s := range f.segs {
		if s.end() <= from || !ok || len(last) == 0 {
			continue
		}
		err := v.walk(s, from, func(_ string, g Frame) error {
			if g.Kind == KindMessages {
				for _, r := range remnants(g.Payload, g.Position+HeaderSize) {
					delete(last, meet(&r))
				}
			}
			if !ok || len(last) == 0 {
				return errDecided
			}
			return nil
		})
		if err != nil && !errors.Is(err, errDecided) {
			return false, err
		}
	}
	return ok, nil
}

// savedIn are the saved messages that begin in [from, to).
func (g *Gap) savedIn(from, to message.Position) []Span {
	order := func(s Span, pos message.Position) int { return int(s.From - pos) }
	i, _ := slices.BinarySearchFunc(g.Saved, from, order)
	k, _ := slices.BinarySearchFunc(g.Saved, to, order)
	return g.Saved[i:k]
}

// slots returns the positions in [from, to) where a header would not overwrite a salvaged message; nil if no message is salvaged there.
func (g *Gap) slots(from, to message.Position) (slots []message.Position) {
	saved := g.savedIn(from, to)
	if len(saved) == 0 {
		return nil
	}
	for _, s := range append(slices.Clip(saved), Span{to, to}) {
		for ; from+HeaderSize <= s.From; from += HeaderSize {
			slots = append(slots, from)
		}
		from = s.To
	}
	return slots
}

// markUnsalvaged flags the records in a frame's payload that [Frame.Saved] must not return.
func (g *Gap) markUnsalvaged(payload []byte, pos message.Position) {
	for _, r := range remnants(payload, pos) {
		if len(g.savedIn(r.Position, r.Position+1)) == 0 && r.CheckBody() == nil {
			at := r.Position + suspectAt
			if r.Member {
				at = r.Position + packed.CheckAt
			}
			b := payload[at-pos:][:1]
			b[0] |= suspectBit
			g.patches = append(g.patches, patch{at, b})
		}
	}
}
