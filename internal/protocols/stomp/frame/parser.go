package frame

import "bytes"

// keptBytes is the largest buffer that a parser keeps for the next frame. Most connections are idle, and should hold little memory.
const keptBytes = 16 << 10

// Parser reads the frames of one connection. Its work is linear in the bytes, wherever they are cut. It is not safe for concurrent use.
type Parser struct {
	limits  Limits
	version Version
	err     error

	head   head
	inBody bool
	length int    // of the body, or -1 if the first NUL ends it
	body   []byte // what earlier calls brought of the body
	frame  Frame
}

// NewParser returns a parser for version 1.2.
func NewParser(limits Limits) *Parser { return &Parser{limits: limits, version: V12} }

// SetVersion sets the version of the following frames. Call it between frames.
func (p *Parser) SetVersion(v Version) { p.version = v }

// SetLimits sets the limits of the following frames, such as larger ones after sign-in. Call it between frames.
func (p *Parser) SetLimits(limits Limits) { p.limits = limits }

// Parse consumes data up to the end of the next frame, and returns that frame and the rest of data. If no frame ends in data, it consumes
// all of it and returns nil. It skips heart-beats, and of repeated headers it keeps the first.
//
// The frame, its slice of headers and its body are valid until the next call, and the body may be a part of data. The strings stay valid.
// Call Parse until it returns no frame, even if the rest is empty: that call releases the buffers of a large frame.
//
// An error is [ErrMalformed] or [ErrTooLarge]. The start of the next frame is then unknown, so all later calls return the same error.
func (p *Parser) Parse(data []byte) (f *Frame, rest []byte, err error) {
	if p.err == nil && !p.inBody {
		clear(p.frame.Headers)
		p.frame = Frame{Headers: reuse(p.frame.Headers, 2*fewHeaders)}
		data, p.err = p.readHead(data)
	}
	if p.err == nil && p.inBody {
		f, rest, p.err = p.readBody(data)
	}
	return f, rest, p.err
}

// InFrame reports whether the parser has consumed a part of a frame, and waits for the rest.
func (p *Parser) InFrame() bool { return p.inBody || p.head.size > 0 }

// Receipt returns the header receipt of the frame that Parse has refused, for the ERROR. It is found only if all headers could be read.
func (p *Parser) Receipt() (id string, found bool) { return p.frame.Get("receipt") }

func (p *Parser) readHead(data []byte) (rest []byte, err error) {
	for {
		if p.head.size == 0 {
			data = bytes.TrimLeft(data, "\n\x00")
		}
		end := bytes.IndexByte(data, '\n') + 1
		piece := data
		if end > 0 {
			piece = data[:end]
		}
		if len(piece) > p.limits.Head.Bytes-p.head.size {
			return nil, p.limits.Head.exceededBy("command and headers")
		}
		p.head.text = append(p.head.text, piece...)
		p.head.size += len(piece)
		if end == 0 {
			return nil, nil
		}
		data = data[end:]
		last, err := p.head.endLine(p.version)
		if err != nil {
			return nil, err
		}
		if last {
			p.head.moveTo(&p.frame, p.version)
			return data, p.startBody()
		}
	}
}

// startBody reserves no memory for content-length: a client must send the bytes to make the server hold them.
func (p *Parser) startBody() error {
	p.inBody, p.length = true, -1
	value, found := p.frame.Get(contentLength)
	if !found {
		return nil
	}
	length, ok := parseNumber(value)
	if !ok || length < 0 {
		return malformed("content-length is %.40q, not a number of bytes", value)
	}
	if length > int64(p.limits.Body.Bytes) {
		return p.limits.Body.exceededBy("body")
	}
	p.length = int(length)
	return nil
}

func (p *Parser) readBody(data []byte) (f *Frame, rest []byte, err error) {
	end := len(data)
	if p.length >= 0 {
		end = min(end, p.length-len(p.body))
	} else if nul := bytes.IndexByte(data, 0); nul >= 0 {
		end = nul
	}
	switch {
	case end > p.limits.Body.Bytes-len(p.body):
		return nil, nil, p.limits.Body.exceededBy("body")
	case end == len(data):
		p.body = append(p.body, data...)
		return nil, nil, nil
	case data[end] != 0:
		return nil, nil, malformed("no NUL follows the %d bytes of content-length", p.length)
	case len(p.body) == 0:
		p.frame.Body = data[:end:end]
	default:
		p.frame.Body = append(p.body, data[:end]...)
		p.body = reuse(p.frame.Body, keptBytes)
	}
	p.inBody = false
	return &p.frame, data[end+1:], nil
}

// reuse empties a buffer, or drops it if its capacity is above most.
func reuse[T any](buffer []T, most int) []T {
	if cap(buffer) > most {
		return nil
	}
	return buffer[:0]
}
