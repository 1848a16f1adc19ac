package archiving

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/broker/lifecycle/archiveread"
	"github.com/metaqio/metaq/internal/broker/support/config"
)

// probe is the state of a check, run once for each archive address, that this node can read what earlier leaders have stored. The check
// tries the first and the last object of each series. If one is missing, it tries all objects, and keeps retrying a missing object.
type probe struct {
	bucket    config.Bucket
	next      Cursor
	all, done bool
}

var errProbing = errors.New("an object was missing, and not all others have been checked yet")

func (u *uploader) probeObjects(ctx context.Context) error {
	p, deadline := &u.probe, time.Now().Add(cleanTime)
	if bucket := u.store.Config().Archive; bucket != p.bucket {
		*p = probe{bucket: bucket}
	}
	if p.done || p.bucket == nil {
		return nil
	}
	for _, series := range u.store.Archive.All() {
		if series.ID > p.next.Series {
			p.next = Cursor{Series: series.ID}
		}
		for n := max(p.next.Number, series.Live); series.ID == p.next.Series && n < series.Next; n++ {
			if !p.all && n > series.Live {
				n = series.Next - 1
			}
			p.next.Number = n
			if time.Now().After(deadline) && p.all {
				return errProbing
			} else if time.Now().After(deadline) {
				return nil
			}
			o, err := u.store.Archive.Object(series, n)
			if err == nil {
				err = readFirstByte(ctx, p.bucket, o.Name)
			}
			if archiveread.Broken(err) && !p.all {
				p.next, p.all = Cursor{}, true
			}
			if err != nil {
				return err
			}
		}
	}
	p.done = true
	return nil
}

func readFirstByte(ctx context.Context, bucket config.Bucket, name string) error {
	ctx, cancel := context.WithTimeout(ctx, putTime)
	defer cancel()
	if err := bucket.ReadAt(ctx, name, make([]byte, 1), 0); err != nil {
		return fmt.Errorf("object %s cannot be read: %w", name, err)
	}
	return nil
}
