package frame

import (
	"strconv"
	"strings"
)

// Append appends the encoded frame to dst. It writes content-length itself if there is a body, and ignores a header of that name.
//
// Headers may come from publishers of other protocols, and must not be able to add a line or to end the frame. So a header is left out if it
// has no name or contains a NUL. Where there are no escapes, a line end, and a colon in a name, are escaped nevertheless, as RabbitMQ does.
func (f *Frame) Append(dst []byte, v Version) []byte {
	inName, inValue := ":\n\r", "\n\r"
	if v.escapes(f.Command) {
		inName = "\\:\n\r"
		if v == V11 {
			inName = "\\:\n"
		}
		inValue = inName
	}
	dst = append(append(dst, f.Command...), '\n')
	for _, h := range f.Headers {
		if h.Name == "" || h.Name == contentLength || strings.IndexByte(h.Name, 0) >= 0 || strings.IndexByte(h.Value, 0) >= 0 {
			continue
		}
		dst = append(appendEscaped(dst, h.Name, inName), ':')
		dst = append(appendEscaped(dst, h.Value, inValue), '\n')
	}
	if len(f.Body) > 0 {
		dst = append(dst, contentLength+":"...)
		dst = append(strconv.AppendInt(dst, int64(len(f.Body)), 10), '\n')
	}
	dst = append(dst, '\n')
	return append(append(dst, f.Body...), 0)
}
