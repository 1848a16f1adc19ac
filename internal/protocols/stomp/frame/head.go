package frame

import (
	"bytes"
	"strings"
)

// head collects the command and the headers of a frame, line by line.
type head struct {
	text    []byte // the command and each name and value, decoded and without separators; then the unfinished line
	ends    []int  // where each of those ends in text
	size    int    // bytes received
	escaped bool
}

// endLine decodes the unfinished line in place. It reports whether that was the empty line after the headers.
func (h *head) endLine(v Version) (last bool, err error) {
	start := 0
	if len(h.ends) > 0 {
		start = h.ends[len(h.ends)-1]
	}
	line := bytes.TrimSuffix(h.text[start:len(h.text)-1], []byte{'\r'})
	h.text = h.text[:start]
	switch {
	case len(line) == 0 && len(h.ends) == 0: // a heart-beat with CRLF
		h.size = 0
		return false, nil
	case len(line) == 0:
		return true, nil
	case len(h.ends) == 0:
		if bytes.ContainsAny(line, "\r\x00") {
			return false, malformed("the command %.40q contains a CR or a NUL", line)
		}
		h.escaped = v.escapes(string(line))
		return false, h.add(line, false)
	}
	name, value, found := bytes.Cut(line, []byte{':'})
	if !found {
		return false, malformed("the header %.40q has no colon", line)
	}
	if v == V12 && bytes.IndexByte(line, '\r') >= 0 {
		return false, malformed("the header %.40q contains a CR", name)
	}
	if err := h.add(name, h.escaped); err != nil {
		return false, err
	}
	return false, h.add(value, h.escaped)
}

func (h *head) add(field []byte, escaped bool) (err error) {
	if escaped {
		h.text, err = appendUnescaped(h.text, field)
	} else {
		h.text = append(h.text, field...)
	}
	h.ends = append(h.ends, len(h.text))
	return err
}

// fewHeaders is the number of headers up to which a search for repeated names needs no map.
const fewHeaders = 32

// moveTo sets the command and the headers of an empty frame, and empties h.
func (h *head) moveTo(f *Frame, v Version) {
	text := string(h.text)
	f.Command = text[:h.ends[0]]
	var seen map[string]bool
	if len(h.ends)/2 > fewHeaders {
		seen = map[string]bool{}
	}
	for i := 1; i < len(h.ends); i += 2 {
		name := text[h.ends[i-1]:h.ends[i]]
		var repeated bool
		if seen == nil {
			_, repeated = f.Get(name)
		} else {
			repeated, seen[name] = seen[name], true
		}
		if !repeated {
			f.Headers = append(f.Headers, Header{name, text[h.ends[i]:h.ends[i+1]]})
		}
	}
	if f.Command == Connect || f.Command == Stomp {
		// These frames state their own version. It is the caller that answers a mismatch.
		v, _ = NegotiateVersion(f)
	}
	if v == V10 {
		for i := range f.Headers {
			f.Headers[i].Value = strings.TrimLeft(f.Headers[i].Value, " ")
		}
	}
	*h = head{text: reuse(h.text, keptBytes), ends: reuse(h.ends, 4*fewHeaders)}
}
