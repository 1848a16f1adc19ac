package spool

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// An Item is one message.
type Item struct {
	Owner string // whose share of the limit it uses
	Data  []byte
}

// A Frame is the items of one write.
type Frame struct {
	First int64 // the number of its first item in the file, from 0
	Items []Item
}

// headerBytes is the size of a frame's header: length and checksum of the items, Frame.First, and the header's checksum.
const headerBytes = 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// headerSum includes the file's random ID and the frame's offset, so that bytes in a message cannot pass for a frame.
func headerSum(id string, at int64, header []byte) uint32 {
	sum := crc32.Checksum(binary.BigEndian.AppendUint64([]byte(id), uint64(at)), castagnoli)
	return crc32.Update(sum, castagnoli, header[:headerBytes-4])
}

// Size is about what an item takes in a file, in bytes.
func (i *Item) Size() int64 { return int64(len(i.Owner) + len(i.Data) + headerBytes) }

// encode encodes a frame for an offset in a file.
func (f *Frame) encode(id string, at int64) []byte {
	size := int64(headerBytes)
	for i := range f.Items {
		size += f.Items[i].Size()
	}
	b := make([]byte, headerBytes, size)
	for _, item := range f.Items {
		b = append(binary.AppendUvarint(b, uint64(len(item.Owner))), item.Owner...)
		b = append(binary.AppendUvarint(b, uint64(len(item.Data))), item.Data...)
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-headerBytes))
	binary.BigEndian.PutUint32(b[4:], crc32.Checksum(b[headerBytes:], castagnoli))
	binary.BigEndian.PutUint64(b[8:], uint64(f.First))
	binary.BigEndian.PutUint32(b[16:], headerSum(id, at, b))
	return b
}

// decodeItems returns nil unless b consists of whole items. They refer to b.
func decodeItems(b []byte) (items []Item) {
	for len(b) > 0 {
		var fields [2][]byte
		for i := range fields {
			size, n := binary.Uvarint(b)
			if n <= 0 || size > uint64(len(b)-n) {
				return nil
			}
			fields[i], b = b[n:n+int(size)], b[n+int(size):]
		}
		items = append(items, Item{string(fields[0]), fields[1]})
	}
	return items
}

// A Reader reads the frames of a file in order. It skips damaged ones, which leaves a gap in the numbers.
type Reader struct {
	file interface {
		io.ReaderAt
		io.Closer
	}
	id       string
	at, size int64
	next     int64 // the number that follows the last frame

	window   []byte // the bytes at windowAt
	windowAt int64
}

// windowBytes is the least that a reader reads at a time.
const windowBytes = 64 << 10

// Next returns the next frame, or io.EOF.
func (r *Reader) Next() (Frame, error) {
	for ; r.at+headerBytes <= r.size; r.at++ {
		header, err := r.read(r.at, headerBytes)
		if err != nil {
			return Frame{}, err
		}
		length, first := int64(binary.BigEndian.Uint32(header)), int64(binary.BigEndian.Uint64(header[8:]))
		if length == 0 || length > r.size-r.at-headerBytes || first < r.next || first > r.at || binary.BigEndian.Uint32(header[16:]) != headerSum(r.id, r.at, header) {
			continue
		}
		body, err := r.read(r.at+headerBytes, length)
		if err != nil {
			return Frame{}, err
		}
		if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(header[4:]) {
			continue
		}
		if items := decodeItems(body); items != nil {
			r.at, r.next = r.at+headerBytes+length, first+int64(len(items))
			return Frame{first, items}, nil
		}
	}
	return Frame{}, io.EOF
}

// read returns bytes of the file, which stay valid.
func (r *Reader) read(at, length int64) ([]byte, error) {
	if at < r.windowAt || at+length > r.windowAt+int64(len(r.window)) {
		b := make([]byte, min(max(length, windowBytes), r.size-at))
		if n, err := r.file.ReadAt(b, at); n < len(b) {
			if errors.Is(err, io.EOF) { // it is not the end of the frames
				err = io.ErrUnexpectedEOF
			}
			return nil, fmt.Errorf("read spool %s at %d: %w", r.id, at, err)
		}
		r.window, r.windowAt = b, at
	}
	return r.window[at-r.windowAt:][:length], nil
}

// Close closes the file.
func (r *Reader) Close() error { return r.file.Close() }
