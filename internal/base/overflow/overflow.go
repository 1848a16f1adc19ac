package overflow

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strconv"

	"github.com/metaqio/metaq/message"
)

// Part of the on-disk format.
const (
	// Property names the properties that are in the prefix of the body.
	Property = "METAQ_OMITTED"
	// MinBytes is the size to which a prefix is padded, so that smaller records need no inspection.
	MinBytes = 32 << 10

	magic     = "\xffMQP"
	headBytes = len(magic) + 4
)

const (
	// ProbeBytes is how much of a record [MayHave] needs.
	ProbeBytes = 128

	headroom      = 4 << 10 // for the properties that retries and dead letters add
	maxNamesBytes = 1 << 10
)

// Has reports whether a body begins with properties.
func Has(body, properties []byte) bool {
	return len(body) >= MinBytes && prefixBytes(body, properties) > 0
}

func prefixBytes(body, properties []byte) int {
	if len(body) < MinBytes || string(body[:len(magic)]) != magic {
		return 0
	}
	size := int64(binary.BigEndian.Uint32(body[len(magic):]))
	if _, marked := message.Property(properties, Property); !marked || size < MinBytes || size > int64(len(body)) {
		return 0
	}
	return int(size)
}

// MayHave reports whether a record may have properties in its body, judging by its first ProbeBytes.
func MayHave(head []byte) bool { return bytes.Contains(head, []byte(magic)) }

type property struct {
	name, value []byte
	moved       bool
}

func (p *property) size() int { return len(p.name) + len(p.value) + 2 }

// Split moves the largest properties that are not pinned in front of the body. The rest exceeds a record only if the pinned ones do.
func Split(body, properties []byte, pinned func(name []byte) bool) (storedBody, storedProperties []byte) {
	all := choose(properties, pinned)
	storedBody = append(make([]byte, 0, max(len(properties), MinBytes)+len(body)), magic+"\x00\x00\x00\x00"...)
	var names []byte
	unnamed := 0
	for i, p := range all {
		if !p.moved {
			storedProperties = appendProperty(storedProperties, p.name, p.value)
			continue
		}
		storedBody = appendProperty(binary.AppendUvarint(storedBody, uint64(i+1)), p.name, p.value)
		if len(names)+len(p.name) < maxNamesBytes {
			names = append(append(names, p.name...), ',')
		} else {
			unnamed++
		}
	}
	if unnamed > 0 || len(names) == 0 {
		names = append(strconv.AppendInt(append(names, '+'), int64(unnamed), 10), ',')
	}
	storedBody = append(storedBody, make([]byte, max(MinBytes-len(storedBody), 0))...)
	binary.BigEndian.PutUint32(storedBody[len(magic):], uint32(len(storedBody)))
	return append(storedBody, body...), appendProperty(storedProperties, []byte(Property), names[:len(names)-1])
}

// choose lists the properties, and marks those that have to move.
func choose(properties []byte, pinned func(name []byte) bool) (all []property) {
	var movable []int
	kept := 0
	for name, value := range message.Properties(properties) {
		p := property{name: name, value: value, moved: string(name) == Property} // a consumer has sent on what it received
		if !p.moved {
			kept += p.size()
			if !pinned(name) {
				movable = append(movable, len(all))
			}
		}
		all = append(all, p)
	}
	slices.SortFunc(movable, func(a, b int) int { return cmp.Or(all[b].size()-all[a].size(), b-a) })
	for _, i := range movable {
		if kept <= message.MaxProperties-headroom-maxNamesBytes {
			break
		}
		all[i].moved, kept = true, kept-all[i].size()
	}
	return all
}

func appendProperty(dst, name, value []byte) []byte {
	return append(append(append(append(dst, name...), 1), value...), 2)
}

// Join is the inverse of Split. It returns a message without a prefix as it is.
func Join(storedBody, storedProperties []byte) (body, properties []byte) {
	size := prefixBytes(storedBody, storedProperties)
	if size == 0 {
		return storedBody, storedProperties
	}
	properties = make([]byte, 0, size+len(storedProperties))
	moved, count := storedBody[headBytes:size], uint64(0)
	restore := func(all bool) {
		for {
			number, n := binary.Uvarint(moved)
			if number == 0 || !all && number > count+1 {
				return
			}
			end := n + bytes.IndexByte(moved[n:], 2) + 1
			properties, moved, count = append(properties, moved[n:end]...), moved[end:], count+1
		}
	}
	for name, value := range message.Properties(storedProperties) {
		restore(false)
		if string(name) != Property {
			properties, count = appendProperty(properties, name, value), count+1
		}
	}
	restore(true)
	return storedBody[size:], properties
}

// Whole returns a record as its producer sent it, for reading only. A damaged record stays as it is, so that its reader notices the damage.
func Whole(r *message.Record) *message.Record {
	if !Has(r.Body, r.Properties) || r.CheckBody() != nil {
		return r
	}
	whole := *r
	whole.Body, whole.Properties = Join(r.Body, r.Properties)
	whole.BodyCRC = crc32.ChecksumIEEE(whole.Body) &^ (1 << 31)
	return &whole
}

// Strip removes the prefixes from the records that begin at an index, for a client that does not know them. It leaves its argument unchanged.
func Strip(records []byte, start int) []byte {
	var out []byte
	done := 0
	for at := start; len(records)-at > MinBytes; {
		size, err := message.RecordSize(records[at:])
		if err != nil {
			break
		}
		if size > MinBytes && MayHave(records[at:at+ProbeBytes]) {
			var r message.Record
			if _, err := r.Parse(records[at:]); err == nil && Has(r.Body, r.Properties) && r.CheckBody() == nil {
				r.Body = r.Body[prefixBytes(r.Body, r.Properties):]
				out, done = message.AppendRecord(append(out, records[done:at]...), &r), at+size
			}
		}
		at += size
	}
	if out == nil {
		return records
	}
	return append(out, records[done:]...)
}
