package sim

import (
	"context"
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/metaqio/metaq/internal/base/objectstore"
	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/test/torture"
)

// bucket is the service that has the archive.
type bucket struct {
	files              objectstore.Store
	down, slow, silent int // how many faults make it so
}

func newBucket() *bucket { return &bucket{files: objectstore.Folder(vfs.NewMem(), "bucket")} }

func (w *world) bucketFaults() (list []torture.Fault) {
	for i, state := range []*int{&w.bucket.down, &w.bucket.slow, &w.bucket.silent} {
		list = append(list, torture.Fault{Name: []string{"bucket down", "slow bucket", "silent bucket"}[i], Inject: func(string) {
			*state++
			w.hold()
			*state--
		}})
	}
	return list
}

// bucketClient is the bucket as a process reaches it.
type bucketClient struct{ p *process }

func (p *process) openArchive(string) config.Bucket { return bucketClient{p} }

// request makes a request, which takes effect even if its caller no longer waits.
func (c bucketClient) request(ctx context.Context, do func(objectstore.Store) error) error {
	w := c.p.w
	if w.bucket.down > 0 || c.p.running != c.p {
		sleep(time.Millisecond)
		return errors.New("connection refused")
	}
	delay, answered, answer := w.between(time.Millisecond, 50*time.Millisecond), w.bucket.silent == 0, make(chan error, 1)
	if w.bucket.slow > 0 {
		delay = w.between(time.Second, 20*time.Second)
	}
	time.AfterFunc(delay, func() { answer <- do(w.bucket.files) })
	if !answered {
		period.Sleep(ctx, 5*time.Minute)
		return context.DeadlineExceeded
	}
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c bucketClient) Put(ctx context.Context, name string, content []byte) error {
	return c.request(ctx, func(files objectstore.Store) error { return files.Put(ctx, name, content) })
}

func (c bucketClient) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	var content []byte
	if err := c.request(ctx, func(files objectstore.Store) (err error) { content, err = files.Get(ctx, name, limit); return err }); err != nil {
		return nil, err
	}
	return content, nil
}

func (c bucketClient) ReadAt(ctx context.Context, name string, p []byte, off int64) error {
	return c.request(ctx, func(files objectstore.Store) error { return files.ReadAt(ctx, name, p, off) })
}

func (c bucketClient) List(ctx context.Context, folder string) ([]objectstore.File, error) {
	var list []objectstore.File
	err := c.request(ctx, func(files objectstore.Store) (err error) { list, err = files.List(ctx, folder); return err })
	if err != nil {
		return nil, err
	}
	return list, nil
}

func (c bucketClient) Delete(ctx context.Context, name string) error {
	return c.request(ctx, func(files objectstore.Store) error { return files.Delete(ctx, name) })
}

func (bucketClient) String() string { return "the simulated bucket" }
