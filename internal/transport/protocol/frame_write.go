package protocol

import (
	"encoding/binary"
	"strconv"
)

// Frames that go out by the million are written piece by piece into the buffer that is sent:
//
//	at := len(dst)
//	dst = BeginBinary(dst, code, …)   // what a header has besides ext fields
//	dst = AppendField(dst, "b", v)    // no empty value; [Command.Append] sorts the keys
//	dst = EndBinary(dst, at)
//	dst = append(dst, body...)
//	EndFrame(dst, at)

// remarkAt is where a binary header has the length of its remark, from the beginning of the frame. The text follows, then the length of the ext fields.
const remarkAt = frameHead + 13

// BeginBinary appends what a frame with a binary header begins with, up to its ext fields. A language that does not exist is written as another one's.
func BeginBinary(dst []byte, code int32, language Language, version, opaque, flag int32, remark string) []byte {
	be := binary.BigEndian
	if int(language) >= len(languageNames) {
		language = LanguageOther
	}
	dst = append(dst, 0, 0, 0, 0, 0, 0, 0, 0)
	dst = be.AppendUint16(dst, uint16(code))
	dst = append(dst, byte(language))
	dst = be.AppendUint16(dst, uint16(version))
	dst = be.AppendUint32(dst, uint32(opaque))
	dst = be.AppendUint32(dst, uint32(flag))
	dst = be.AppendUint32(dst, uint32(len(remark)))
	dst = append(dst, remark...)
	return append(dst, 0, 0, 0, 0)
}

// BeginField begins an ext field whose value is appended next, in pieces; [EndField] with the length that dst has now ends it.
func BeginField(dst []byte, key string) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(key)))
	dst = append(dst, key...)
	return append(dst, 0, 0, 0, 0)
}

// EndField ends the ext field whose value begins at dst[at].
func EndField(dst []byte, at int) []byte {
	binary.BigEndian.PutUint32(dst[at-4:], uint32(len(dst)-at))
	return dst
}

// AppendField appends an ext field of a binary header.
func AppendField[T string | []byte](dst []byte, key string, value T) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(key)))
	dst = append(dst, key...)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(value)))
	return append(dst, value...)
}

// AppendIntField appends an ext field that is a number.
func AppendIntField(dst []byte, key string, v int64) []byte {
	dst = BeginField(dst, key)
	return EndField(strconv.AppendInt(dst, v, 10), len(dst))
}

// EndBinary ends the header of the frame that begins at dst[at].
func EndBinary(dst []byte, at int) []byte {
	be := binary.BigEndian
	ext := at + remarkAt + 4 + int(be.Uint32(dst[at+remarkAt:]))
	be.PutUint32(dst[ext:], uint32(len(dst)-ext-4))
	EndHeader(dst, at, Binary)
	return dst
}

// EndHeader fills the second word of the frame at dst[at:], whose header ends here.
func EndHeader(dst []byte, at int, e Encoding) {
	binary.BigEndian.PutUint32(dst[at+lengthSize:], uint32(e)<<24|uint32(len(dst)-at-frameHead))
}

// EndFrame fills the first word of the frame at dst[at:], which ends here.
func EndFrame(dst []byte, at int) { EndHead(dst, at, 0) }

// EndHead is EndFrame for a frame whose last rest bytes are not in dst, and are written separately.
func EndHead(dst []byte, at, rest int) {
	binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-lengthSize+rest))
}
