package packed

import (
	"bytes"
	"slices"

	"github.com/metaqio/metaq/message"
)

// The properties of most members differ from those of their base only in some digits of the unique key. A [Stream] gives such a member
// the properties of its base and a KeyPatch, which saves a copy, and lets the reader examine the other properties once for each base.

// KeyPatch turns the unique key of a base into that of a member. The zero value changes nothing.
type KeyPatch struct {
	to   uint16 // index of the differing bytes in the properties
	from uint16 // distance of the member's middle from the start of the base's properties; the byte before the middle is its length
}

// maxPatchBytes is the longest middle whose length takes one byte.
const maxPatchBytes = 0x7F

// Apply returns the member's properties, given the slice that [Stream.Next] has returned with the patch. The result is appended to dst,
// unless the patch changes nothing.
func (p KeyPatch) Apply(dst, properties []byte) []byte {
	if p == (KeyPatch{}) {
		return slices.Clip(properties)
	}
	stored, start := properties[:cap(properties)], len(dst)
	dst = append(dst, properties...)
	copy(dst[start+int(p.to):], stored[p.from:][:stored[p.from-1]])
	return dst[start:]
}

// differsOnlyInKey reports whether a member's properties are those of the base, except for bytes within the value of the unique key.
func (b *Base) differsOnlyInKey(d *difference) bool {
	if b.keyAt == 0 {
		b.findKey()
	}
	return d.prefix >= b.keyAt && d.prefix+len(d.middle) <= b.keyEnd && d.properties() == len(b.tail)-b.propsAt &&
		len(d.middle) <= maxPatchBytes && !hasSeparator(d.middle) && b.keyEnd > b.keyAt
}

// findKey sets keyAt and keyEnd. The range is empty and reversed if the base has no unique key.
func (b *Base) findKey() {
	const name = message.PropertyUniqueKey + "\x01"
	properties := b.tail[b.propsAt:]
	b.keyAt, b.keyEnd = 1, 0
	if at := bytes.Index(properties, []byte(name)); at == 0 || at > 0 && properties[at-1] == 2 {
		value, _, _ := bytes.Cut(properties[at+len(name):], []byte{2})
		b.keyAt = at + len(name)
		b.keyEnd = b.keyAt + len(value)
	}
}

func hasSeparator(b []byte) bool {
	for _, c := range b {
		if c == 1 || c == 2 {
			return true
		}
	}
	return false
}
