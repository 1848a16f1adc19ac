package commitlog

import (
	"encoding/binary"
	"errors"
	"io"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/blocks"
)

// The layout of a compressed segment is in docs/formats/log.md. A block's CRC lies where a frame's does, so wrongByte serves both.
const (
	compressedSuffix = ".zst"
	blockBytes       = 64 << 10

	skippableMagic   = 0x184D2A5D // zstd's tools pass over such frames
	skippableBytes   = 8
	atBlockNumber    = 12
	atBlockLength    = 16
	blockHeaderBytes = 20
	maxStoredBlock   = blockBytes + 1024
	offsetBytes      = 4

	// blockCacheBytes bounds the expanded blocks of a node.
	blockCacheBytes = 32 << 20
)

var errBadBlock = errors.New("a compressed block is damaged")

// blockCache is the expanded blocks that were read last.
type blockCache struct {
	blocks.Cache[blockKey, []byte]
	codec blocks.Codec
}

type blockKey struct {
	file   *compressedFile
	number int64
}

// compressedFile reads a compressed segment as if it were the plain one. Any goroutine may use it.
type compressedFile struct {
	vfs.File
	size   int64 // of the segment
	stored int64 // bytes of the file
	cache  *blockCache

	mu     sync.Mutex       // guards the following
	chain  []int64          // the offsets of the blocks by their headers; made when the table has led to a bad block
	mended map[int64][]byte // blocks with one wrong byte, as they should be, by offset
}

// openCompressed opens the compressed file of a segment with a size. cache may be nil.
func openCompressed(fs vfs.FS, path string, size int64, cache *blockCache) (*compressedFile, error) {
	f, err := fs.Open(path + compressedSuffix)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if cache == nil {
		cache = new(blockCache)
	}
	return &compressedFile{File: f, size: size, stored: info.Size(), cache: cache}, nil
}

// Fd hides the descriptor: the file's bytes must be neither mapped nor sent.
func (*compressedFile) Fd() uintptr { return vfs.InvalidFd }

// Close implements io.Closer.
func (f *compressedFile) Close() error {
	f.cache.Evict(func(k blockKey) bool { return k.file == f })
	return f.File.Close()
}

// ReadAt is for readers that verify frames: a damaged block reads as zeros. It passes the cache by.
func (f *compressedFile) ReadAt(p []byte, off int64) (n int, err error) {
	for n < len(p) {
		if off >= f.size {
			return n, io.EOF
		}
		block, err := f.expand(off / blockBytes)
		if errors.Is(err, errBadBlock) {
			block = zeroWindow[:f.plainBytes(off/blockBytes)]
		} else if err != nil {
			return n, err
		}
		k := copy(p[n:], block[off%blockBytes:])
		n, off = n+k, off+int64(k)
	}
	return n, nil
}

// block returns an expanded block, which must not be changed, and whether the cache had it.
func (f *compressedFile) block(number int64) (block []byte, cached bool, err error) {
	key := blockKey{f, number}
	if block, cached = f.cache.Get(key); cached {
		return block, true, nil
	}
	if block, err = f.expand(number); err == nil {
		f.cache.Put(key, block, blockBytes, blockCacheBytes)
	}
	return block, false, err
}

// cached reports whether a range can be read without the file.
func (f *compressedFile) cached(off, n int64) bool {
	for number := off / blockBytes; number*blockBytes < off+n; number++ {
		if _, ok := f.cache.Get(blockKey{f, number}); !ok {
			return false
		}
	}
	return true
}

func (f *compressedFile) count() int64 { return (f.size + blockBytes - 1) / blockBytes }

func (f *compressedFile) plainBytes(number int64) int {
	return int(min(blockBytes, f.size-number*blockBytes))
}

// expand reads a block from the file.
func (f *compressedFile) expand(number int64) ([]byte, error) {
	from, to, err := f.listed(number)
	if err != nil {
		return nil, err
	}
	block, err := f.expandAt(number, from, to)
	if !errors.Is(err, errBadBlock) {
		return block, err
	}
	chain, err := f.followHeaders()
	if err != nil {
		return nil, err
	}
	return f.expandAt(number, chain[number], chain[number+1])
}

// listed is where the table at the end of the file says that a block lies.
func (f *compressedFile) listed(number int64) (from, to int64, err error) {
	var b [2 * offsetBytes]byte
	err = f.fill(b[:], f.stored-(f.count()+1-number)*offsetBytes)
	return int64(binary.BigEndian.Uint32(b[:])), int64(binary.BigEndian.Uint32(b[offsetBytes:])), err
}

// fill reads the file itself. What the file lacks stays as it is in b.
func (f *compressedFile) fill(b []byte, off int64) error {
	if off < 0 || off >= f.stored {
		return nil
	}
	if _, err := f.File.ReadAt(b, off); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

func (f *compressedFile) expandAt(number, from, to int64) ([]byte, error) {
	if to-from <= blockHeaderBytes || to-from > maxStoredBlock {
		return nil, errBadBlock
	}
	b := make([]byte, to-from)
	if err := f.fill(b, from); err != nil {
		return nil, err
	}
	at, change, mends := wrongByte(b)
	if mends {
		b[at] ^= change
	} else if checksum(b) != binary.BigEndian.Uint32(b[atCRC:]) {
		return nil, errBadBlock
	}
	block, err := f.cache.codec.Expand(b[blockHeaderBytes:], f.plainBytes(number))
	if err != nil || blockNumber(b) != number {
		return nil, errBadBlock
	}
	if mends {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.mended == nil {
			f.mended = map[int64][]byte{}
		}
		f.mended[from] = b
	}
	return block, nil
}

// followHeaders finds the blocks without the table, so that damage to the table loses nothing. Behind a bad header it goes by the table.
func (f *compressedFile) followHeaders() (chain []int64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.chain != nil {
		return f.chain, nil
	}
	chain = make([]int64, f.count()+1)
	for number := range f.count() {
		var h [blockHeaderBytes]byte
		if err := f.fill(h[:], chain[number]); err != nil {
			return nil, err
		}
		chain[number+1] = chain[number] + int64(binary.BigEndian.Uint32(h[atBlockLength:]))
		if binary.LittleEndian.Uint32(h[:]) != skippableMagic || blockNumber(h[:]) != number {
			if _, chain[number+1], err = f.listed(number); err != nil {
				return nil, err
			}
		}
	}
	f.chain = chain
	return chain, nil
}

// blockNumber reads the number of a stored block.
func blockNumber(b []byte) int64 { return int64(binary.BigEndian.Uint32(b[atBlockNumber:])) }

// appendSkippable begins a frame of so many further bytes that zstd's tools pass over.
func appendSkippable(dst []byte, n int) []byte {
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(dst, skippableMagic), uint32(n))
}

// appendBlock appends a block as it is stored.
func appendBlock(dst []byte, codec *blocks.Codec, number int64, plain []byte) []byte {
	at := len(dst)
	dst = append(appendSkippable(dst, blockHeaderBytes-skippableBytes), zeroWindow[:blockHeaderBytes-skippableBytes]...)
	dst = codec.Compress(dst, plain)
	b := dst[at:]
	binary.BigEndian.PutUint32(b[atBlockNumber:], uint32(number))
	binary.BigEndian.PutUint32(b[atBlockLength:], uint32(len(b)))
	binary.BigEndian.PutUint32(b[atCRC:], checksum(b))
	return dst
}
