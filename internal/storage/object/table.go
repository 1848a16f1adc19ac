package object

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"sort"

	"github.com/metaqio/metaq/internal/base/blocks"
	"github.com/metaqio/metaq/message"
)

const (
	// Suffix ends the name of an object.
	Suffix = ".mqa"
	// MaxBytes is more than any object has.
	MaxBytes = 256 << 20

	magic       = "MQARCH\x00\x01"
	footerBytes = 8 + len(magic)
	// maxPart bounds what a block or the table expands to. No record is as large.
	maxPart = 64 << 20
)

// ErrDamaged means that bytes are not those of an object.
var ErrDamaged = errors.New("the object is damaged")

// Table says what an object has, and where.
type Table struct {
	Name   string  `json:"name"`
	Shard  string  `json:"shard"`
	Topic  string  `json:"topic"`
	Blocks []Block `json:"blocks"` // by queue and offset
	Pages  []Page  `json:"pages"`  // by position
}

// Part is a zstd frame of the file.
type Part struct {
	At     int64 `json:"at"`
	Stored int   `json:"stored"`
	Plain  int   `json:"plain"`
}

// End is where the next part begins.
func (p Part) End() int64 { return p.At + int64(p.Stored) }

// Block is records of one queue in the classic encoding.
type Block struct {
	Part
	Queue    int32               `json:"queue"`
	Messages int                 `json:"messages"`
	End      message.QueueOffset `json:"end_offset"` // behind its last message
	Last     message.Position    `json:"last_position"`
}

// Page is a part of the list that gives the queue of each position.
type Page struct {
	Part
	Last message.Position `json:"last_position"`
}

// ReadTable reads the table from the end of a file of a size. tail must reach back to the table's first byte.
func ReadTable(codec *blocks.Codec, tail []byte, size int64) (*Table, error) {
	if len(tail) < footerBytes || string(tail[len(tail)-len(magic):len(tail)-1]) != magic[:len(magic)-1] {
		return nil, fmt.Errorf("%w: it does not end as an object does", ErrDamaged)
	}
	if version := tail[len(tail)-1]; version != magic[len(magic)-1] {
		return nil, fmt.Errorf("%w, or from a newer release: it has version %d", ErrDamaged, version)
	}
	footer := tail[len(tail)-footerBytes:]
	part := Part{Stored: int(binary.BigEndian.Uint32(footer)), Plain: int(binary.BigEndian.Uint32(footer[4:]))}
	if part.Stored < 0 || part.Stored > len(tail)-footerBytes {
		return nil, fmt.Errorf("%w: its table has %d bytes", ErrDamaged, part.Stored)
	}
	text, err := part.expand(codec, tail[len(tail)-footerBytes-part.Stored:])
	if err != nil {
		return nil, err
	}
	t := new(Table)
	if err := json.Unmarshal(text, t); err != nil {
		return nil, fmt.Errorf("%w: its table: %w", ErrDamaged, err)
	}
	if !t.fills(size - int64(footerBytes+part.Stored)) {
		return nil, fmt.Errorf("%w: its table does not fit a file of %d bytes", ErrDamaged, size)
	}
	return t, nil
}

// fills reports whether the parts follow each other up to where the table begins.
func (t *Table) fills(end int64) bool {
	at, ok := int64(len(magic)), true
	follows := func(p Part) { at, ok = p.End(), ok && p.At == at && p.Stored > 0 && p.Stored <= MaxBytes }
	for i := range t.Blocks {
		follows(t.Blocks[i].Part)
	}
	for _, p := range t.Pages {
		follows(p.Part)
	}
	return ok && at == end
}

// ByOffset is the index of the queue's first block that has an offset or a later one; -1 if there is none.
func (t *Table) ByOffset(queue int32, offset message.QueueOffset) int {
	return t.search(queue, func(b *Block) bool { return b.End > offset })
}

// ByPosition is ByOffset for a position.
func (t *Table) ByPosition(queue int32, pos message.Position) int {
	return t.search(queue, func(b *Block) bool { return b.Last >= pos })
}

func (t *Table) search(queue int32, reaches func(*Block) bool) int {
	i := sort.Search(len(t.Blocks), func(i int) bool { b := &t.Blocks[i]; return b.Queue > queue || b.Queue == queue && reaches(b) })
	if i == len(t.Blocks) || t.Blocks[i].Queue != queue {
		return -1
	}
	return i
}

// PageOf is the index of the page that lists a position if any does; -1 if none can.
func (t *Table) PageOf(pos message.Position) int {
	if i := sort.Search(len(t.Pages), func(i int) bool { return t.Pages[i].Last >= pos }); i < len(t.Pages) {
		return i
	}
	return -1
}

// expand returns the content of the part with which stored begins.
func (p Part) expand(codec *blocks.Codec, stored []byte) ([]byte, error) {
	if p.Plain < 0 || p.Plain > maxPart || p.Stored > len(stored) {
		return nil, fmt.Errorf("%w: the part at byte %d has a wrong size", ErrDamaged, p.At)
	}
	plain, err := codec.Expand(stored[:p.Stored], p.Plain)
	if err != nil {
		return nil, fmt.Errorf("%w: the part at byte %d: %w", ErrDamaged, p.At, err)
	}
	return plain, nil
}

var unusual = regexp.MustCompile(`[^A-Za-z0-9_-]`)

// Folder makes the name of a cluster, shard or topic fit for any bucket and file system.
func Folder(name string) string { return unusual.ReplaceAllString(name[:min(len(name), 200)], "_") }
