package message

import "unicode/utf8"

// TagHash returns the hash by which messages are filtered by tag. It equals Java's String.hashCode of the tag: h = 31·h + unit over the
// UTF-16 code units, in 32 bits. The hash of the empty tag is 0, which also stands for a message without a tag.
//
// RocketMQ stores the hash in a queue's index (as tagsCode, sign-extended to 64 bits) and in a subscription (in codeSet).
func TagHash(tag []byte) int32 {
	var h int32
	for i, c := range tag {
		if c >= utf8.RuneSelf {
			return tagHashUnicode(h, tag[i:])
		}
		h = 31*h + int32(c)
	}
	return h
}

// tagHashUnicode continues the hash h over a tag that is not pure ASCII. As in Java, a code point above U+FFFF counts as a surrogate pair,
// and a byte that is invalid UTF-8 counts as U+FFFD.
func tagHashUnicode(h int32, tag []byte) int32 {
	for len(tag) > 0 {
		r, n := utf8.DecodeRune(tag)
		tag = tag[n:]
		if r > 0xFFFF {
			r -= 0x10000
			h = 31*h + 0xD800 + r>>10
			r = 0xDC00 + r&0x3FF
		}
		h = 31*h + r
	}
	return h
}
