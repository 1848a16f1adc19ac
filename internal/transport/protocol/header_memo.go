package protocol

import (
	"encoding/binary"
	"math/bits"
)

// A Decoder decodes the frames of one reader, one after another. It remembers JSON
// headers: of two that follow each other, little but a number and a key differs, and
// what is equal is not parsed again. What it gives is what [Command.Decode] gives.
type Decoder struct {
	cmd   Command
	memos [memos]memo
}

// Decode reads a whole frame, like [Command.Decode]. The command is valid until the
// next call.
func (d *Decoder) Decode(frame []byte) (*Command, error) {
	c := &d.cmd
	header, err := c.open(frame)
	if err != nil {
		return nil, err
	}
	if c.Encoding != JSON || len(header) < memoLeast || len(header) > memoMost {
		if err := c.decodeHeader(header); err != nil {
			return nil, err
		}
		return c, nil
	}
	m := &d.memos[memoOf(header)]
	if m.head != nil && m.decode(header, c) {
		m.patience = memoPatience
		return c, nil
	}
	c.reset()
	if err := c.decodeJSON(header); err != nil {
		return nil, err
	}
	if m.patience--; m.patience < 0 {
		m.patience = memoPatience
		m.learn(header)
	}
	return c, nil
}

// memoOf is the number of the memo for a header. The code stands in these bytes when it is the first member, as in Java's headers; codes that come
// by turns get different memos.
func memoOf(header []byte) byte { return (header[8]<<1 ^ header[9] ^ header[10] ^ header[13]) % memos }

const (
	memos        = 8
	memoLeast    = 32      // bytes of a header that is worth remembering
	memoMost     = 4 << 10 // the same, at most
	memoPatience = 16      // headers in a row that are different, before another one is remembered
	memoSlots    = 40
)

// memo is a header that was decoded, and where its values lie. Headers that differ in
// values alone are decoded along it: what lies between the values is compared, and
// values are read only where they differ. Then they take the place of the old ones, if
// they have the same length: of two headers of one connection in a row little differs.
type memo struct {
	head  []byte
	slots []slot
	first guess
	// fields are lent to the commands that are decoded. Their values are in head, but for those of another length.
	fields  []Field
	longer  uint64 // bits of those, in the last command: they are in its frame
	changed uint64 // bits of the fields that were not the same in the command before
	escaped uint64 // bits of the fields with escapes in head
	turn    uint64 // counts the headers
	// patience is how many more headers may be different before another one is remembered.
	patience int
	// The members of head; those that differ are read again.
	numbers       numbers
	language      Language
	noOpaque, ext bool
}

// numbers are the code, the flag, the opaque and the version of a header.
type numbers [4]int32

// slot is a value: of a member, or of an ext field.
type slot struct {
	start, end int // in head; of strings, the text between the quotes
	field      int // number of an ext field; below 0 ^i of numbers[i]
	next       guess
}

// decode reads b into c if it differs from the memo in values alone. Otherwise c is
// worth nothing.
func (m *memo) decode(b []byte, c *Command) bool {
	m.turn++
	m.changed = m.longer
	m.restore()
	n := m.numbers
	shift := 0 // by how much b is ahead of head
	i, same := m.difference(0, 0, b, &m.first)
	for i < len(m.slots) {
		s := &m.slots[i]
		if s.start > same { // something that is no value differs
			return false
		}
		end, ok := m.changedValue(s, same, b, shift, &n)
		if !ok {
			return false
		}
		shift = end - s.end
		i, same = m.difference(i+1, s.end, b[end:], &s.next)
	}
	c.Code, c.Flag, c.Opaque, c.Version = n[0], n[1], n[2], n[3]
	c.Language, c.OpaqueMissing, c.Ext.present = m.language, m.noOpaque, m.ext
	c.Ext.lend(m)
	return same == len(m.head) && same+shift == len(b)
}

// A guess is where the next difference was in the header before: up to there, one comparison does as a rule.
type guess struct{ slot, at int }

// difference says where head, from an index on, first differs from rest, and which is the first slot from i on that does not end before.
func (m *memo) difference(i, from int, rest []byte, g *guess) (slot, at int) {
	if n := g.at - from; n > 0 && n <= len(rest) && string(m.head[from:g.at]) == string(rest[:n]) {
		i, from, rest = g.slot, g.at, rest[n:]
		if from == len(m.head) || len(rest) == 0 || m.head[from] != rest[0] {
			return i, from
		}
	}
	at = from + commonPrefix(m.head[from:], rest)
	for i < len(m.slots) && m.slots[i].end < at { // the value, and the byte behind it
		i++
	}
	*g = guess{i, at}
	return i, at
}

// changedValue reads a value that differs from the memo's behind same, and says where it ends.
func (m *memo) changedValue(s *slot, same int, b []byte, shift int, n *numbers) (end int, ok bool) {
	start := s.start + shift
	if s.field < 0 {
		at := scanner{b: b, i: start}
		v, digits := at.smallInt()
		n[^s.field] = v
		if digits == s.end-s.start && digits > 0 {
			copy(m.head[s.start:s.end], b[start:])
			m.numbers[^s.field] = v
		}
		return start + digits, digits > 0
	}
	m.changed |= 1 << s.field
	if sameShape(m.head, s.start, s.end, same, b, shift) {
		copy(m.head[same:s.end], b[same+shift:])
		return s.end + shift, true
	}
	at := scanner{b: b, i: start - 1}
	text, escaped, ok := at.str()
	if !ok {
		return 0, false
	}
	m.longer |= 1 << s.field
	f := &m.fields[s.field]
	f.Value, f.Escaped = text, escaped
	return start + len(text), true
}

// restore gives fields the values that they have in head.
func (m *memo) restore() {
	for i := 0; m.longer != 0 && i < len(m.slots); i++ {
		if s := &m.slots[i]; s.field >= 0 && m.longer>>s.field&1 != 0 {
			f := &m.fields[s.field]
			f.Value, f.Escaped = m.head[s.start:s.end:s.end], m.escaped>>s.field&1 != 0
			m.longer &^= 1 << s.field
		}
	}
}

// before is what a typed header was decoded from last.
type before struct {
	memo *memo
	turn uint64
}

// known tells which fields of e have the values that they had before, as bits; 0 is
// for none. It forgets what was before: only who has come through may remember.
func (b *before) known(e *Ext) (skip uint64) {
	if m := e.memo; m != nil && m == b.memo && m.turn == b.turn+1 {
		skip = ^(m.changed | m.escaped)
	}
	b.memo = nil
	return skip
}

// unknown is the first field from i on that is not known.
func unknown(skip uint64, i int) int { return i + bits.TrailingZeros64(^(skip >> i)) }

// remember takes down what was decoded; ok says that no member was there twice.
func (b *before) remember(e *Ext, ok bool) {
	if m := e.memo; m != nil && ok {
		b.memo, b.turn = m, m.turn
	}
}

// sameShape reports whether the value h[start:end], which is equal to that in b up to
// from, has the same length and the same escapes there. b is ahead by shift.
func sameShape(h []byte, start, end, from int, b []byte, shift int) bool {
	if end+shift >= len(b) || b[end+shift] != '"' {
		return false
	}
	for i := from; i < end; {
		to := i
		for to < end && h[to] != b[to+shift] {
			to++
		}
		// What differs must neither be part of an escape nor end the value. The bytes
		// before it, where an escape may begin, are equal or have been looked at.
		before := max(i-longestEscape+1, start)
		if quoteOrEscape(h[:to], before) < to || quoteOrEscape(b[:to+shift], i+shift) < to+shift {
			return false
		}
		i = to + commonPrefix(h[to:end], b[to+shift:])
	}
	return true
}

const longestEscape = len(`\u0001`)

// commonPrefix is how many bytes a and b begin with that are equal.
func commonPrefix(a, b []byte) (n int) {
	const block = 32
	a, b = a[:min(len(a), len(b))], b[:min(len(a), len(b))]
	for ; len(a)-n >= block; n += block {
		p, q := (*[block]byte)(a[n:]), (*[block]byte)(b[n:])
		if (word(p[:8])^word(q[:8]))|(word(p[8:16])^word(q[8:16]))|(word(p[16:24])^word(q[16:24]))|(word(p[24:])^word(q[24:])) != 0 {
			break
		}
	}
	for ; len(a)-n >= 8; n += 8 {
		if x := word(a[n:]) ^ word(b[n:]); x != 0 {
			return n + bits.TrailingZeros64(x)>>3
		}
	}
	for n < len(a) && a[n] == b[n] {
		n++
	}
	return n
}

func word(b []byte) uint64 { return binary.LittleEndian.Uint64(b) }

// learn remembers a header that has been decoded without an error. It forgets all
// when the header has something that clients do not write.
func (m *memo) learn(b []byte) {
	head := m.head[:0]
	m.head, m.first = nil, guess{}
	m.slots, m.fields, m.longer, m.escaped = m.slots[:0], m.fields[:0], 0, 0
	m.turn++
	m.numbers, m.language = numbers{}, LanguageUnknown
	m.noOpaque, m.ext = true, false
	head = append(head, b...)
	s := scanner{b: head}
	if s.space() == '{' && m.learnMembers(&s) && s.end() {
		m.head = head
	}
}

// learnMembers walks over the header; the scanner stands on its bracket.
func (m *memo) learnMembers(s *scanner) bool {
	s.i++
	for {
		key, escapes, ok := s.key()
		if !ok || escapes || !m.learnMember(s, key) {
			return false
		}
		if done, ok := s.next('}'); done || !ok {
			return ok
		}
	}
}

func (m *memo) learnMember(s *scanner, key []byte) bool {
	switch string(key) {
	case "code":
		return m.learnNumber(s, 0)
	case "flag":
		return m.learnNumber(s, 1)
	case "opaque":
		m.noOpaque = false
		return m.learnNumber(s, 2)
	case "version":
		return m.learnNumber(s, 3)
	case "language":
		if s.peek() != '"' {
			return false
		}
		raw, escapes, ok := s.str()
		m.language = languageOf(raw)
		return ok && !escapes
	case "extFields":
		if m.ext || s.peek() != '{' {
			return false
		}
		m.ext = true
		return m.learnExt(s)
	case "remark":
		return false
	}
	return s.skip(1)
}

func (m *memo) learnNumber(s *scanner, i int) bool {
	v, digits := s.smallInt()
	m.slots = append(m.slots, slot{start: s.i, end: s.i + digits, field: ^i})
	s.i += digits
	m.numbers[i] = v
	return digits > 0
}

func (m *memo) learnExt(s *scanner) bool {
	s.i++
	if s.space() == '}' {
		s.i++
		return true
	}
	for {
		key, escapes, ok := s.key()
		if !ok || escapes || s.peek() != '"' || len(m.slots) > memoSlots {
			return false
		}
		start := s.i + 1
		text, escaped, ok := s.str()
		if !ok {
			return false
		}
		if escaped {
			m.escaped |= 1 << len(m.fields)
		}
		m.slots = append(m.slots, slot{start: start, end: start + len(text), field: len(m.fields)})
		m.fields = append(m.fields, Field{Key: key, Value: text, Escaped: escaped})
		if done, ok := s.next('}'); done || !ok {
			return ok
		}
	}
}
