package protocol

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

// A Decoder decodes the consecutive frames of one reader. It caches JSON headers: consecutive headers usually differ only in a number and a
// key, and the equal parts are not parsed again. The result is that of [Command.Decode], except that ext fields may already be unescaped.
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
	if c.Encoding != JSON || len(header) < minMemoBytes || len(header) > maxMemoBytes {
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

// memoOf returns the index of the memo for a header. It hashes the bytes that contain the code if the code is the first member, as in
// Java's headers. So alternating codes get different memos.
func memoOf(header []byte) byte { return (header[8]<<1 ^ header[9] ^ header[10] ^ header[13]) % memos }

const (
	memos        = 8
	minMemoBytes = 32      // bytes of a header that is worth remembering
	maxMemoBytes = 4 << 10 // the same, at most
	memoPatience = 16      // headers in a row that are different, before another one is remembered
	memoSlots    = 40
)

// memo is a header that was decoded, and where its values lie. A later header is compared with it, and only values that differ are read. A byte that
// replaces another is copied into the memo, because the next header of the connection will probably have it too.
type memo struct {
	head  []byte
	roles []role // of each byte of head
	slots []slot
	text  []byte // the unescaped values of the ext fields in head
	// fields are lent to the commands that are decoded. Their values are in text, except those of another shape.
	fields   []Field
	longer   uint64 // bits of those, in the last command: they are in its frame
	changed  uint64 // bits of the fields that were not the same in the command before
	sequence uint64 // counts the headers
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
	start, end int    // in head; of strings, the text between the quotes
	field      int    // number of an ext field; below 0 ^i of numbers[i]
	value      []byte // of an ext field, in text
}

// role says what a byte of a header is part of.
type role struct {
	slot    uint8  // its number plus 1, or 0 outside the values; the byte after a value counts, because a longer value first differs there
	literal bool   // the byte is in a string and in no escape, so another such byte can replace it
	textAt  uint16 // where a literal byte is in memo.text
}

// decode reads b into c if b differs from the memo only in values. Otherwise it returns false, and the content of c is undefined.
func (m *memo) decode(b []byte, c *Command) bool {
	m.sequence++
	m.changed = m.longer
	m.restore()
	n := m.numbers
	head := m.head
	at, shift := 0, 0 // b is ahead of head by shift
	var reread uint8  // the slot of the last value that was read as a whole
	for {
		if at += commonPrefix(head[at:], b[at+shift:]); at == len(head) || at+shift == len(b) {
			break
		}
		number := m.roles[at].slot
		if number <= reread { // the difference is outside the values
			return false
		}
		s := &m.slots[number-1]
		if replaced := m.replace(at, b[at+shift:]); replaced > 0 {
			m.changed |= 1 << s.field
			at += replaced
			continue
		}
		end, ok := m.readValue(s, b, s.start+shift, &n)
		if !ok {
			return false
		}
		at, shift, reread = s.end, end-s.end, number
	}
	c.Code, c.Flag, c.Opaque, c.Version = n[0], n[1], n[2], n[3]
	c.Language, c.OpaqueMissing, c.Ext.present = m.language, m.noOpaque, m.ext
	c.Ext.lend(m)
	return at == len(head) && at+shift == len(b)
}

// replace copies bytes to head[at:] while they differ and are literal in both, and returns their number.
func (m *memo) replace(at int, from []byte) int {
	head, roles := m.head[at:], m.roles[at:]
	for i, c := range from {
		if r := roles[i]; r.literal && c != head[i] && c != '"' && c != '\\' {
			head[i], m.text[r.textAt] = c, c
		} else {
			return i
		}
	}
	return len(from)
}

// readValue reads the value of a slot that begins at b[start], and returns where it ends.
func (m *memo) readValue(s *slot, b []byte, start int, n *numbers) (end int, ok bool) {
	if s.field < 0 {
		at := scanner{b: b, i: start}
		v, digits := at.smallInt()
		n[^s.field] = v
		if digits == s.end-s.start {
			copy(m.head[s.start:s.end], b[start:])
			m.numbers[^s.field] = v
		}
		return start + digits, digits > 0
	}
	at := scanner{b: b, i: start - 1}
	text, escaped, ok := at.str()
	if !ok {
		return 0, false
	}
	m.changed |= 1 << s.field
	m.longer |= 1 << s.field
	f := &m.fields[s.field]
	f.Value, f.Escaped = text, escaped
	return start + len(text), true
}

// restore gives fields the values that they have in text.
func (m *memo) restore() {
	for i := 0; m.longer != 0 && i < len(m.slots); i++ {
		if s := &m.slots[i]; s.field >= 0 && m.longer>>s.field&1 != 0 {
			f := &m.fields[s.field]
			f.Value, f.Escaped = s.value, false
			m.longer &^= 1 << s.field
		}
	}
}

// before identifies the memo and the header from which a typed header was last decoded.
type before struct {
	memo     *memo
	sequence uint64
}

// known returns a bit for each field of e whose value is unchanged since the last decoding. It resets b, so that only a successful decoding
// is remembered.
func (b *before) known(e *Ext) (skip uint64) {
	if m := e.memo; m != nil && m == b.memo && m.sequence == b.sequence+1 {
		skip = ^m.changed
	}
	b.memo = nil
	return skip
}

// unknown is the first field from i on that is not known.
func unknown(skip uint64, i int) int { return i + bits.TrailingZeros64(^(skip >> i)) }

// remember records the source of a completed decoding; ok says that no member occurred twice.
func (b *before) remember(e *Ext, ok bool) {
	if m := e.memo; m != nil && ok {
		b.memo, b.sequence = m, m.sequence
	}
}

// commonPrefix is how many bytes a and b begin with that are equal.
func commonPrefix(a, b []byte) (n int) {
	const block = 32
	size := min(len(a), len(b))
	a, b = a[:size:size], b[:size:size]
	for ; n <= size-block; n += block {
		switch p, q := (*[block]byte)(a[n:n+block:n+block]), (*[block]byte)(b[n:n+block:n+block]); {
		case word(p[:8]) != word(q[:8]):
			return n + firstDifference(p[:8], q[:8])
		case word(p[8:16]) != word(q[8:16]):
			return n + 8 + firstDifference(p[8:16], q[8:16])
		case word(p[16:24]) != word(q[16:24]):
			return n + 16 + firstDifference(p[16:24], q[16:24])
		case word(p[24:]) != word(q[24:]):
			return n + 24 + firstDifference(p[24:], q[24:])
		}
	}
	for n <= size-8 && word(a[n:n+8:n+8]) == word(b[n:n+8:n+8]) {
		n += 8
	}
	for n < size && a[n] == b[n] {
		n++
	}
	return n
}

// firstDifference is commonPrefix for eight bytes.
func firstDifference(a, b []byte) int { return bits.TrailingZeros64(word(a)^word(b)) >> 3 }

func word(b []byte) uint64 { return binary.LittleEndian.Uint64(b) }

// learn remembers a header that has been decoded without an error. It forgets all
// when the header has something that clients do not write.
func (m *memo) learn(b []byte) {
	head := m.head[:0]
	m.head = nil
	m.slots, m.fields, m.longer = m.slots[:0], m.fields[:0], 0
	m.sequence++
	m.numbers, m.language = numbers{}, LanguageUnknown
	m.noOpaque, m.ext = true, false
	head = append(head, b...)
	s := scanner{b: head}
	if s.space() == '{' && m.learnMembers(&s) && s.end() {
		m.head = head
		m.indexValues()
	}
}

// indexValues fills roles and text, and the values of the fields.
func (m *memo) indexValues() {
	m.roles = append(m.roles[:0], make([]role, len(m.head))...)
	m.text = slices.Grow(m.text[:0], len(m.head)) // values alias it, so it must not move
	for i := range m.slots {
		s := &m.slots[i]
		for at := s.start; at <= s.end; at++ {
			m.roles[at].slot = uint8(i + 1)
		}
		if s.field < 0 {
			continue
		}
		from := len(m.text)
		for raw := m.head[s.start:s.end]; len(raw) > 0; {
			if raw[0] == '\\' {
				m.text, raw = appendMeaning(m.text, raw)
				continue
			}
			r := &m.roles[s.end-len(raw)]
			r.literal, r.textAt = true, uint16(len(m.text))
			m.text, raw = append(m.text, raw[0]), raw[1:]
		}
		s.value = slices.Clip(m.text[from:])
		m.fields[s.field].Value = s.value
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
	if slices.ContainsFunc(m.slots, func(earlier slot) bool { return earlier.field == ^i }) { // only the last one counts
		return false
	}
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
		text, _, ok := s.str()
		if !ok {
			return false
		}
		m.slots = append(m.slots, slot{start: start, end: start + len(text), field: len(m.fields)})
		m.fields = append(m.fields, Field{Key: key})
		if done, ok := s.next('}'); done || !ok {
			return ok
		}
	}
}
