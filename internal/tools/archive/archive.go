package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// The names of the files in a backup location.
const (
	manifestsDir   = "backups"
	objectsDir     = "objects"
	unfinishedName = "unfinished.json"
)

func manifestName(id string) string { return manifestsDir + "/" + id + ".json" }

func (o Object) name() string { return objectsDir + "/" + o.SHA256 }

// The options of both are valid.
var (
	encoder = sync.OnceValue(func() *zstd.Encoder {
		e, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false), zstd.WithWindowSize(1<<20))
		return e
	})
	decoder = sync.OnceValue(func() *zstd.Decoder {
		d, _ := zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true))
		return d
	})
)

// Archive is the set of backups in one location, such as a folder or a bucket.
type Archive struct {
	Store objectstore.Store
	// Progress is told how many bytes of how many are done, by any goroutine. It may be nil.
	Progress func(done, total int64)

	mu          sync.Mutex // guards the following, and calls of Progress
	done, total int64
}

func (a *Archive) advance(done, total int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.done, a.total = a.done+done, a.total+total
	if a.Progress != nil {
		a.Progress(a.done, max(a.done, a.total))
	}
}

// IDs lists the complete backups, oldest first.
func (a *Archive) IDs(ctx context.Context) (ids []string, err error) {
	files, err := a.Store.List(ctx, manifestsDir)
	for _, f := range files {
		id := strings.TrimSuffix(strings.TrimPrefix(f.Name, manifestsDir+"/"), ".json")
		if _, err := time.Parse(idLayout, id); err == nil && f.Name == manifestName(id) {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// objectSizes returns the sizes of the objects in the backup location, by name.
func (a *Archive) objectSizes(ctx context.Context) (map[string]int64, error) {
	files, err := a.Store.List(ctx, objectsDir)
	sizes := map[string]int64{}
	for _, f := range files {
		sizes[f.Name] = f.Size
	}
	return sizes, err
}

// someIDs is like IDs, but fails if there is no backup.
func (a *Archive) someIDs(ctx context.Context) ([]string, error) {
	ids, err := a.IDs(ctx)
	if err != nil || len(ids) > 0 {
		return ids, err
	}
	if a.Unfinished(ctx) != nil {
		return nil, fmt.Errorf("%s has only an unfinished backup: `metaq backup create` goes on with it", a.Store)
	}
	return nil, fmt.Errorf("%s has no backup: name the place that `metaq backup create --to` was given", a.Store)
}

// Read reads the manifest of a complete backup.
func (a *Archive) Read(ctx context.Context, id string) (*Manifest, error) {
	b, err := []byte(nil), fs.ErrNotExist
	if _, invalid := time.Parse(idLayout, id); invalid == nil {
		b, err = a.Store.Get(ctx, manifestName(id), maxManifestBytes)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s has no backup %q: see `metaq backup list`", a.Store, id)
	}
	if err != nil {
		return nil, damagedIfLarge(manifestName(id), err)
	}
	m, err := decode(b, true)
	if err == nil && m.ID() != id {
		err = fmt.Errorf("%w: it is that of %s", ErrDamaged, m.ID())
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", manifestName(id), err)
	}
	return m, nil
}

// damagedIfLarge reports a file above its limit as damaged, because no backup writes one.
func damagedIfLarge(name string, err error) error {
	if large, ok := errors.AsType[*bounded.Error](err); ok {
		return fmt.Errorf("%w: %s: %w", ErrDamaged, name, large)
	}
	return err
}

// Unfinished returns the manifest of an interrupted backup, or nil if there is no readable one.
func (a *Archive) Unfinished(ctx context.Context) *Manifest {
	b, err := a.Store.Get(ctx, unfinishedName, maxManifestBytes)
	if err != nil {
		return nil
	}
	m, _ := decode(b, false) // without it, more is copied
	return m
}

// get reads and verifies an object.
func (a *Archive) get(ctx context.Context, o Object) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	packed, err := a.Store.Get(ctx, o.name(), o.Bytes+o.Bytes/128+1024) // more than compression can add
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s is missing", ErrDamaged, o.name())
	}
	if err != nil {
		return nil, damagedIfLarge(o.name(), err)
	}
	b, err := decoder().DecodeAll(packed, make([]byte, 0, o.Bytes))
	if err != nil || int64(len(b)) != o.Bytes || sum(b) != o.SHA256 {
		return nil, fmt.Errorf("%w: %s does not have the content that was stored", ErrDamaged, o.name())
	}
	a.advance(o.Bytes, 0)
	return b, nil
}

// describe verifies consecutive frames, and returns them as a part without its object. each may be nil.
func describe(frames []byte, each func(commitlog.Header)) (p Part, err error) {
	for at := 0; at == 0 || at < len(frames); {
		h, err := commitlog.ParseHeader(frames[at:])
		if at == 0 {
			p.From, p.First = h.Position, h.Index
		}
		switch {
		case err != nil:
		case h.Kind == commitlog.KindPad || h.Size > len(frames)-at:
			err = errors.New("it is no whole entry")
		case h.Position != p.From+message.Position(at) || at > 0 && h.Index != p.Last.Index+1:
			err = errors.New("it does not follow the one before")
		default:
			_, err = commitlog.ParseFrame(frames[at : at+h.Size])
		}
		if err != nil {
			return p, fmt.Errorf("frame at byte %d: %w", at, err)
		}
		p.Last, at = shard.MarkOf(h), at+h.Size
		if each != nil {
			each(h)
		}
	}
	return p, nil
}

// getPart reads and verifies a part of a log.
func (a *Archive) getPart(ctx context.Context, p Part, each func(commitlog.Header)) ([]byte, error) {
	frames, err := a.get(ctx, p.Object)
	if err != nil {
		return nil, err
	}
	found, err := describe(frames, each)
	found.Object = p.Object
	if err == nil && found != p {
		err = errors.New("it has other entries than the manifest says")
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrDamaged, p.name(), err)
	}
	return frames, nil
}

// readerFunc is an io.Reader.
type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// join reads objects one after the other.
func (a *Archive) join(ctx context.Context, objects []Object) io.Reader {
	var rest []byte
	return readerFunc(func(b []byte) (n int, err error) {
		if len(rest) == 0 {
			if len(objects) == 0 {
				return 0, io.EOF
			}
			if rest, err = a.get(ctx, objects[0]); err != nil {
				return 0, err
			}
			objects = objects[1:]
		}
		n = copy(b, rest)
		rest = rest[n:]
		return n, nil
	})
}
