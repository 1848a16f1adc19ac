package history

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
)

// docs/formats/history.md describes a file.
const (
	version      = 1
	flagOverflow = 1
	newSubject   = 0x80     // in the byte that numbers the metric of a value
	maxContent   = 64 << 20 // bytes; more than maxSeries values with the longest names need
)

var errDamaged = errors.New("the file of a point is damaged or of another version")

// encode returns the file of the point with a span; nil if there is no such point any more.
func (h *History) encode(span Span) []byte {
	content := h.content(span)
	if content == nil {
		return nil
	}
	var file bytes.Buffer
	w, _ := gzip.NewWriterLevel(&file, gzip.BestSpeed) // the level is valid, and a buffer takes all writes
	_, _ = w.Write(content)
	_ = w.Close()
	return file.Bytes()
}

func (h *History) content(span Span) []byte {
	h.mu.RLock()
	defer h.mu.RUnlock()
	at := slices.IndexFunc(h.points, func(p *point) bool { return p.Span == span })
	if at < 0 {
		return nil
	}
	p, numbers := h.points[at], map[Metric]byte{}
	b := []byte{version, 0, byte(len(metrics))}
	if p.overflow {
		b[1] = flagOverflow
	}
	for i, m := range metrics {
		b, numbers[m] = appendText(b, string(m)), byte(i)
	}
	subject := ""
	for index, value := range p.values {
		if value == 0 {
			continue
		}
		if k := h.keys[index]; k.subject == subject {
			b = append(b, numbers[k.metric])
		} else {
			b, subject = appendText(append(b, numbers[k.metric]|newSubject), k.subject), k.subject
		}
		b = binary.BigEndian.AppendUint32(b, math.Float32bits(value))
	}
	return b
}

func appendText(b []byte, text string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

func cutText(b []byte) (text string, rest []byte, ok bool) {
	length, n := binary.Uvarint(b)
	if n <= 0 || length > uint64(len(b)-n) {
		return "", nil, false
	}
	return string(b[n : n+int(length)]), b[n+int(length):], true
}

// decoded is the content of a file.
type decoded struct {
	overflow bool
	keys     []key
	values   []float32
}

// inflate returns the content of a file, after it has verified the checksum.
func inflate(file []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(file))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errDamaged, err)
	}
	content, err := io.ReadAll(io.LimitReader(r, maxContent))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errDamaged, err)
	}
	return content, nil
}

// decode reads the content of a file. It skips the metrics that this release does not have.
func decode(b []byte) (d decoded, err error) {
	if len(b) < 3 || len(b) >= maxContent || b[0] != version {
		return d, errDamaged
	}
	named, ok := make([]Metric, b[2]), true
	d.overflow, b = b[1]&flagOverflow != 0, b[3:]
	for i := 0; i < len(named) && ok; i++ {
		var name string
		name, b, ok = cutText(b)
		if known := slices.Index(metrics, Metric(name)); known >= 0 {
			named[i] = metrics[known]
		}
	}
	for subject := ""; ok && len(b) > 0; b = b[4:] {
		head := b[0]
		b = b[1:]
		if head&newSubject != 0 {
			subject, b, ok = cutText(b)
		}
		if len(b) < 4 || int(head&^newSubject) >= len(named) {
			return decoded{}, errDamaged
		}
		value := math.Float32frombits(binary.BigEndian.Uint32(b))
		if m := named[head&^newSubject]; m != "" && value <= math.MaxFloat32 {
			d.keys, d.values = append(d.keys, key{m, subject}), append(d.values, value)
		}
	}
	if !ok {
		return decoded{}, errDamaged
	}
	return d, nil
}

// load adds the point of a file.
func (h *History) load(span Span, d decoded) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := &point{Span: span, overflow: d.overflow, values: make([]float32, len(h.keys))}
	for i, k := range d.keys {
		h.put(p, k, d.values[i])
	}
	h.insert(p)
}

func decodeFile(file []byte) (decoded, error) {
	content, err := inflate(file)
	if err != nil {
		return decoded{}, err
	}
	return decode(content)
}
