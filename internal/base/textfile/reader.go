package textfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

const byteOrderMark = "\ufeff"

// maxLine bounds the bytes of a decoded line. It is above the size of any file that is read whole.
const maxLine = 128 << 20

var (
	errUTF32    = errors.New("the file is UTF-32: save it as UTF-8")
	errLongLine = fmt.Errorf("the line has more than %d bytes, which is the limit", maxLine)
)

// Reader converts a stream to UTF-8 line by line. It removes the byte order mark, and ends lines with LF. Bytes that are not UTF-8 pass unchanged,
// and so does a CR inside a line, unless the stream has no LF at all.
type Reader struct {
	source  *bufio.Reader
	order   binary.ByteOrder // nil unless the stream is UTF-16
	line    int              // number of the last line that was read
	pending []byte
	err     error
}

// NewReader returns a Reader that waits for no more than one line at a time, so r may be a pipe or a terminal.
func NewReader(r io.Reader) *Reader { return &Reader{source: bufio.NewReader(r)} }

// Read implements [io.Reader]. It returns no part of a line that cannot be decoded.
func (r *Reader) Read(p []byte) (int, error) {
	for len(r.pending) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		r.pending, r.err = r.next()
	}
	n := copy(p, r.pending)
	r.pending = r.pending[n:]
	return n, nil
}

// next reads one line. The last line may come with io.EOF.
func (r *Reader) next() (line []byte, err error) {
	if r.line++; r.line == 1 {
		if err := r.detect(); err != nil {
			return nil, err
		}
	}
	if r.order == nil {
		line, err = r.readUTF8()
	} else {
		line, err = r.readUTF16()
	}
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return nil, err
	case r.line == 1 && err != nil: // the stream has no LF
		line = bytes.ReplaceAll(line, []byte("\r"), []byte("\n"))
	case err == nil:
		line = append(bytes.TrimRight(line, "\r\n"), '\n')
	}
	for bytes.HasPrefix(line, []byte(byteOrderMark)) { // joined files have a mark at the start of each
		line = line[len(byteOrderMark):]
	}
	if r.order == nil && r.line > 1 && beginsAsUTF16(line) {
		return nil, fmt.Errorf("line %d: has zero bytes, so the file is partly UTF-16: save it as plain text in UTF-8", r.line)
	}
	return line, err
}

// beginsAsUTF16 recognizes the text that PowerShell's >> appends to a file in UTF-8.
func beginsAsUTF16(line []byte) bool {
	line = bytes.TrimPrefix(line, []byte("\xff\xfe"))
	return len(line) >= 4 && line[0] != 0 && line[1] == 0 && line[2] != 0 && line[3] == 0
}

// detect recognizes UTF-16 by its byte order mark, or else by the zero bytes of ASCII characters at the start.
func (r *Reader) detect() error {
	var head []byte
	for len(head) < 4 && !bytes.Contains(head, []byte("\n")) {
		_, err := r.source.Peek(len(head) + 1)
		head, _ = r.source.Peek(r.source.Buffered())
		if errors.Is(err, io.EOF) { // a terminal reports the end only once
			r.source = bufio.NewReader(bytes.NewReader(head))
			break
		} else if err != nil {
			return err
		}
	}
	switch {
	case bytes.HasPrefix(head, []byte("\xff\xfe\x00\x00")), bytes.HasPrefix(head, []byte("\x00\x00\xfe\xff")):
		return errUTF32
	case bytes.HasPrefix(head, []byte("\xff\xfe")), unmarkedUTF16(head, 1, "\n\x00"):
		r.order = binary.LittleEndian
	case bytes.HasPrefix(head, []byte("\xfe\xff")), unmarkedUTF16(head, 0, "\x00\n"):
		r.order = binary.BigEndian
	}
	return nil
}

// unmarkedUTF16 reports whether text begins with two ASCII characters, or has a first line end, in the byte order whose high byte has the given index.
func unmarkedUTF16(text []byte, high int, lineEnd string) bool {
	if len(text) >= 4 && text[high] == 0 && text[1-high] != 0 && text[2+high] == 0 && text[3-high] != 0 {
		return true
	}
	at := bytes.Index(text, []byte(lineEnd))
	return at%2 == 0 && at+1-high == bytes.IndexByte(text, '\n') && !bytes.Contains(text[:at], []byte{0, 0})
}

// readUTF8 reads up to and including the next LF.
func (r *Reader) readUTF8() (line []byte, err error) {
	var pieces [][]byte
	for size := 0; size <= maxLine; size += len(line) {
		if line, err = r.source.ReadSlice('\n'); !errors.Is(err, bufio.ErrBufferFull) {
			return slices.Concat(append(pieces, line)...), err
		}
		pieces = append(pieces, bytes.Clone(line))
	}
	return nil, errLongLine
}

// readUTF16 reads up to and including the next LF.
func (r *Reader) readUTF16() (line []byte, err error) {
	var last rune
	for last != '\n' {
		if len(line) > maxLine {
			return nil, errLongLine
		}
		c, err := r.codeUnit()
		// Text that a shell has appended in UTF-8 is recognized by its last line end, which lacks the zero byte.
		if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) && r.endsWithBareLF(last) {
			return nil, fmt.Errorf("line %d: the file begins as UTF-16 but does not end so: check its end, and save it as UTF-8", r.line)
		}
		if err != nil {
			return line, err
		}
		if utf16.IsSurrogate(c) {
			low, _ := r.codeUnit() // a missing unit is invalid too
			if c = utf16.DecodeRune(c, low); c == utf8.RuneError {
				return nil, fmt.Errorf("line %d: the file begins as UTF-16, but has a character that is not: save it as UTF-8", r.line)
			}
		}
		line, last = utf8.AppendRune(line, c), c
	}
	return line, nil
}

func (r *Reader) codeUnit() (rune, error) {
	b, err := r.source.Peek(2)
	if len(b) == 1 && errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return 0, err
	}
	c := r.order.Uint16(b)
	_, err = r.source.Discard(2)
	return rune(c), err
}

// endsWithBareLF reports whether the last byte of a character is LF. Some Chinese characters end with that byte too.
func (r *Reader) endsWithBareLF(last rune) bool {
	var b [2]byte
	r.order.PutUint16(b[:], uint16(last))
	return b[1] == '\n' && last <= 0xffff && !unicode.Is(unicode.Han, last)
}
