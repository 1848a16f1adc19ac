package bounded

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
)

// Error says that an input exceeds a limit.
type Error struct {
	Limit int64
	Unit  string // in the plural, such as "bytes"
}

// Error implements error. The caller adds the name of the input.
func (e *Error) Error() string {
	return fmt.Sprintf("it has more than %d %s, which is the limit", e.Limit, e.Unit)
}

// Check returns an [*Error] if count exceeds limit.
func Check[N int | int64](count, limit N, unit string) error {
	if count > limit {
		return &Error{int64(limit), unit}
	}
	return nil
}

// Reader is [io.LimitReader], except that a longer stream ends with an [*Error], so that it cannot pass for a complete one.
func Reader(r io.Reader, limit int64) io.Reader { return &reader{from: r, limit: limit} }

type reader struct {
	from        io.Reader
	read, limit int64
}

func (r *reader) Read(p []byte) (int, error) {
	left := r.limit - r.read
	if left < 0 {
		return 0, &Error{r.limit, "bytes"}
	}
	n, err := r.from.Read(p[:min(int64(len(p)), left+1)])
	if r.read += int64(n); r.read > r.limit {
		return n - 1, &Error{r.limit, "bytes"}
	}
	return n, err
}

// pieceBytes is how much ReadAll reads at a time.
const pieceBytes = 4 << 20

// ReadAll reads a stream of at most limit bytes. A longer regular file is not read at all, and a longer stream takes no more memory than the limit.
func ReadAll(r io.Reader, limit int64) ([]byte, error) {
	if f, ok := r.(fs.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Size() > limit {
			return nil, &Error{limit, "bytes"}
		}
	}
	r = Reader(r, limit)
	last, err := io.ReadAll(io.LimitReader(r, pieceBytes))
	var pieces [][]byte
	for err == nil && len(last) == pieceBytes {
		next := bytes.NewBuffer(make([]byte, 0, pieceBytes+bytes.MinRead))
		_, err = next.ReadFrom(io.LimitReader(r, pieceBytes))
		pieces, last = append(pieces, last), next.Bytes()
	}
	switch {
	case err != nil:
		return nil, err
	case pieces == nil:
		return last, nil
	}
	return slices.Concat(append(pieces, last)...), nil
}

// ReadFile is ReadAll for a named file.
func ReadFile(name string, limit int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return ReadAll(f, limit)
}

// ErrShort says that a file ends before the part that was asked for.
var ErrShort = errors.New("the file is too short")
