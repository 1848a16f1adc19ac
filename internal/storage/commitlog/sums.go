package commitlog

import (
	"hash/crc32"
	"sync/atomic"

	"github.com/metaqio/metaq/message"
)

// Only a whole frame has a CRC on the disk, and a reader often needs a small part of a large frame. So the log remembers a CRC for each
// chunk of the frames that it has sealed or verified. These sums are only a cache: where one is missing or differs, the frame decides.
const (
	chunkBytes = 1 << 10
	// blockSums makes a sumBlock 4 KiB large.
	blockSums = 1020
	// sumBlocks bounds the sums of a node to 32 MiB, which cover 8 GiB of its logs.
	sumBlocks = 8192
)

func chunkStart(pos message.Position) message.Position { return pos &^ (chunkBytes - 1) }
func chunkEnd(pos message.Position) message.Position   { return chunkStart(pos + chunkBytes - 1) }

// sumBlock has the sums of consecutive chunks of one log. A sum of 0 is unknown.
type sumBlock struct {
	log, number int64
	sums        [blockSums]atomic.Uint32
}

// sumCache has the blocks of all logs of a node. Each block has one possible slot, and replaces the block that is there.
type sumCache struct {
	logs  atomic.Int64
	slots [sumBlocks]atomic.Pointer[sumBlock]
}

// sumTable is one log's part of a sumCache. Any goroutine may use it.
type sumTable struct {
	cache *sumCache
	log   int64
}

func (c *sumCache) newTable() sumTable { return sumTable{c, c.logs.Add(1)} }

// block returns the block of a chunk's position, or nil, and its slot.
func (t sumTable) block(pos message.Position) (*sumBlock, *atomic.Pointer[sumBlock]) {
	const spread = 5063 // sumBlocks divided by the golden ratio, which keeps the logs apart
	number := int64(pos) / chunkBytes / blockSums
	slot := &t.cache.slots[(number+t.log*spread)%sumBlocks]
	if b := slot.Load(); b != nil && b.log == t.log && b.number == number {
		return b, slot
	}
	return nil, slot
}

// get returns the sum of the chunk that contains a position; 0 if it is unknown.
func (t sumTable) get(pos message.Position) uint32 {
	if b, _ := t.block(pos); b != nil {
		return b.sums[pos/chunkBytes%blockSums].Load()
	}
	return 0
}

// knownUntil returns where the first chunk without a sum begins from a position on, or else the start of the chunk at a limit.
func (t sumTable) knownUntil(pos, limit message.Position) message.Position {
	for pos = chunkStart(pos); pos < chunkStart(limit) && t.get(pos) != 0; {
		pos += chunkBytes
	}
	return pos
}

// put stores the sums of consecutive chunks, of which the first contains a position.
func (t sumTable) put(pos message.Position, sums ...uint32) {
	for len(sums) > 0 {
		b, slot := t.block(pos)
		if b == nil {
			b = &sumBlock{log: t.log, number: int64(pos) / chunkBytes / blockSums}
			slot.Store(b)
		}
		for i := pos / chunkBytes % blockSums; i < blockSums && len(sums) > 0; i++ {
			b.sums[i].Store(sums[0])
			sums, pos = sums[1:], pos+chunkBytes
		}
	}
}

// match returns how many of the first bytes of b, which begins with a chunk at pos, have known sums; 0 if those sums are not right.
func (t sumTable) match(b []byte, pos message.Position) (n int) {
	var want uint32
known:
	for n+chunkBytes <= len(b) {
		at := pos + message.Position(n)
		block, _ := t.block(at)
		if block == nil {
			break
		}
		for i := at / chunkBytes % blockSums; i < blockSums && n+chunkBytes <= len(b); i++ {
			sum := block.sums[i].Load()
			if sum == 0 {
				break known
			}
			want, n = appendChunk(want, sum), n+chunkBytes
		}
	}
	if crc32.Checksum(b[:n], castagnoli) != want { // one long pass is faster than one for each chunk
		return 0
	}
	return n
}

// appendChunk returns the CRC of some bytes and the chunk behind them, from the CRCs of both.
func appendChunk(crc, chunk uint32) uint32 {
	return chunkShift[0][byte(crc)] ^ chunkShift[1][byte(crc>>8)] ^ chunkShift[2][byte(crc>>16)] ^ chunkShift[3][crc>>24] ^ chunk
}

// chunkShift says what each byte of a CRC contributes to the CRC after one more chunk. That is linear, as in zlib's crc32_combine.
var chunkShift = func() (t [4][256]uint32) {
	zeros := make([]byte, chunkBytes)
	for i := range t {
		for v := range t[i] {
			t[i][v] = crc32.Update(uint32(v)<<(8*i), castagnoli, zeros) ^ crc32.Checksum(zeros, castagnoli)
		}
	}
	return t
}()

// summer derives the sums of chunks from consecutive frames. It is not safe for concurrent use.
type summer struct {
	pos     message.Position // behind the last frame
	crc     uint32           // of the chunk at pos, as far as it goes
	partial bool             // the summer has not seen the beginning of that chunk
	inner   []uint32         // the sums of the chunks that lie wholly in the payload of the frame that checksum got last
}

// innerChunks returns the part of a frame of n bytes at pos that consists of whole chunks behind the header.
func innerChunks(pos message.Position, n int) (from, to int) {
	from = min(int(chunkEnd(pos+HeaderSize)-pos), n)
	return from, from + (n-from)/chunkBytes*chunkBytes
}

// checksum returns the CRC of a frame. The same pass yields the sums of its inner chunks.
func (s *summer) checksum(frame []byte, pos message.Position) uint32 {
	from, to := innerChunks(pos, len(frame))
	s.inner = s.inner[:0]
	if from == to {
		return checksum(frame)
	}
	crc := checksum(frame[:from])
	for ; from < to; from += chunkBytes {
		sum := crc32.Checksum(frame[from:from+chunkBytes], castagnoli)
		crc, s.inner = appendChunk(crc, sum), append(s.inner, sum)
	}
	return crc32.Update(crc, castagnoli, frame[to:])
}

// record stores the sums of an intact frame, or of a pad's header. REQUIRES: checksum got it last.
func (s *summer) record(t sumTable, frame []byte, pos message.Position) {
	if pos != s.pos {
		s.pos, s.crc, s.partial = pos, 0, pos != chunkStart(pos)
	}
	from, to := innerChunks(pos, len(frame))
	s.add(t, frame[:from])
	t.put(s.pos, s.inner...)
	s.pos += message.Position(to - from)
	s.add(t, frame[to:])
}

// endSegment completes the chunk in which a segment's data ends. Only zeros follow there, unless a crash has left something.
func (s *summer) endSegment(t sumTable) { s.add(t, zeroWindow[:chunkEnd(s.pos)-s.pos]) }

func (s *summer) add(t sumTable, b []byte) {
	for len(b) > 0 {
		n := min(len(b), int(chunkEnd(s.pos+1)-s.pos))
		s.crc, s.pos, b = crc32.Update(s.crc, castagnoli, b[:n]), s.pos+message.Position(n), b[n:]
		if s.pos != chunkStart(s.pos) {
			return
		}
		if !s.partial {
			t.put(s.pos-1, s.crc)
		}
		s.crc, s.partial = 0, false
	}
}
