package compress

import (
	"encoding/binary"
	"math/bits"

	"github.com/klauspost/compress/zstd"
)

// The layout of a frame, from RFC 8878.
const (
	zstdDescriptorAt  = 4
	zstdSingleSegment = 1 << 5 // in the descriptor: the window is the size of the content, and has no byte of its own
	zstdMinWindowLog  = 10
	zstdMaxBlock      = 128 << 10
	zstdBlockHead     = 3
	zstdChecksum      = 4

	zstdRepeatedBlock, zstdCompressedBlock = 1, 2
)

// withSmallWindows lowers each large window in a body of zstd frames to what its first limit bytes can refer to, and returns the largest window
// that remains. A frame may name any window, whatever its content, and the decoder allocates that. The body is copied if it has to change.
func withSmallWindows(body []byte, limit int) (_ []byte, largest uint64) {
	var changed []byte
	copied := 0
	for at := 0; at < len(body); {
		var h zstd.Header
		if h.Decode(body[at:]) != nil { // the decoder reports it
			break
		}
		if h.Skippable {
			at += h.HeaderSize + int(min(uint64(h.SkippableSize), uint64(len(body))))
			continue
		}
		window, rest := h.WindowSize, at+zstdDescriptorAt+2
		if h.SingleSegment {
			window, rest = h.FrameContentSize, rest-1
		}
		blockBytes, maxContent := measureBlocks(body[at+h.HeaderSize:])
		// The block that reaches the limit is decoded whole.
		if needed := min(maxContent, uint64(limit)) + zstdMaxBlock; window > usualWindow && window/2 >= needed {
			log := bits.Len64(needed - 1)
			changed = append(changed, body[copied:at+zstdDescriptorAt]...)
			changed = append(changed, body[at+zstdDescriptorAt]&^zstdSingleSegment, byte(log-zstdMinWindowLog)<<3)
			copied, window = rest, 1<<log
		}
		largest = max(largest, window)
		at += h.HeaderSize + blockBytes
		if h.HasCheckSum {
			at += zstdChecksum
		}
	}
	if changed == nil {
		return body, largest
	}
	return append(changed, body[copied:]...), largest
}

// measureBlocks returns the length of a frame's blocks, and how many bytes they can decompress to.
func measureBlocks(blocks []byte) (length int, maxContent uint64) {
	for last := false; !last && length+zstdBlockHead <= len(blocks); {
		head := uint32(binary.LittleEndian.Uint16(blocks[length:])) | uint32(blocks[length+2])<<16
		stored, content := int(head>>3), uint64(head>>3)
		switch head >> 1 & 3 {
		case zstdRepeatedBlock:
			stored = 1
		case zstdCompressedBlock:
			content = zstdMaxBlock
		}
		last, length, maxContent = head&1 != 0, length+zstdBlockHead+stored, maxContent+content
	}
	return length, maxContent
}
