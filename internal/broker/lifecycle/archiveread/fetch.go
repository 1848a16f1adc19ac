package archiveread

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/metaqio/metaq/internal/base/bounded"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/object"
)

const (
	// waitTime is how long a reader waits for a request, which goes on for up to requestTime. Clients wait longer for their answers.
	waitTime    = 5 * time.Second
	requestTime = 15 * time.Second
	// problemTime is for how long a failed read is reported.
	problemTime = 2 * time.Minute
)

// request is a read of the bucket that is under way.
type request struct {
	done chan struct{}
	part *part
	err  error
}

// fetch returns a part of an object from the cache or the bucket. permit is nil for the server's own reads.
func (r *Reader) fetch(permit *diskbudget.Permit, o *entry.Object, at, size int64) (*part, error) {
	key, group := partKey{o.Name, at}, diskbudget.Server
	if p, ok := r.cache.fetched.Get(key); ok {
		return p, nil
	}
	if permit != nil {
		group = permit.Group()
		permit.Release()
	} else if err := r.outage(); err != nil { // a list of queues would wait for each of them
		return nil, err
	}
	req := r.start(group, key, o, size)
	timer := time.NewTimer(waitTime)
	defer timer.Stop()
	select {
	case <-req.done:
		return req.part, req.err
	case <-timer.C:
		return nil, r.failed(o, fmt.Errorf("no answer within %v", waitTime))
	}
}

// start begins a request, or finds the same one under way.
func (r *Reader) start(group string, key partKey, o *entry.Object, size int64) *request {
	r.mu.Lock()
	defer r.mu.Unlock()
	if req := r.requests[key]; req != nil {
		return req
	}
	req := &request{done: make(chan struct{})}
	if r.ctx.Err() != nil {
		req.err = errClosed
		close(req.done)
		return req
	}
	r.requests[key] = req
	r.work.Go(func() {
		if req.part, req.err = r.read(group, key, o, size); req.err != nil {
			req.err = r.failed(o, req.err)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.requests, key)
		close(req.done)
	})
	return req
}

var errClosed = &refusal.Error{Reason: refusal.Unavailable, Detail: refusal.NoLeader, Text: "the shard is closed"}

func (r *Reader) read(group string, key partKey, o *entry.Object, size int64) (*part, error) {
	bucket := r.config().Archive
	if bucket == nil {
		return nil, config.ErrNoArchive
	}
	ctx, cancel := context.WithTimeout(r.ctx, requestTime)
	defer cancel()
	permit, err := r.cache.requests.Acquire(ctx, diskbudget.Reader{Group: group})
	if err != nil {
		return nil, err
	}
	defer permit.Release()
	p := &part{bytes: make([]byte, size)}
	r.Requests.Add(1)
	if err := bucket.ReadAt(ctx, o.Name, p.bytes, key.at); err != nil {
		return nil, err
	}
	permit.Charge(size)
	r.Bytes.Add(size)
	if key.at == o.Bytes-o.TableBytes {
		if p.table, err = object.ReadTable(&r.cache.codec, p.bytes, o.Bytes); err != nil {
			return nil, err
		}
		if p.table.Name != o.Name {
			return nil, fmt.Errorf("%w: it has the content of %s", object.ErrDamaged, p.table.Name)
		}
		const partBytes = 64
		p.bytes, size = nil, partBytes*int64(len(p.table.Blocks)+len(p.table.Pages))
	}
	const overhead = 256
	r.cache.fetched.Put(key, p, size+overhead, 3*r.cache.quarter())
	return p, nil
}

// Broken reports whether a read error means that the object is missing or damaged, so that a retry is useless.
func Broken(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrInvalid) || errors.Is(err, object.ErrDamaged) || errors.Is(err, bounded.ErrShort)
}

// failed records that an object cannot be read, and returns the error for the reader.
func (r *Reader) failed(o *entry.Object, cause error) error {
	if r.ctx.Err() != nil {
		return errClosed
	}
	err := &refusal.Error{Reason: refusal.Unavailable, Text: fmt.Sprintf("the archive cannot be read now, try again: object %s: %v", o.Name, cause)}
	if Broken(cause) {
		r.cache.fetched.Evict(func(k partKey) bool { return k.object == o.Name }) // so that a repaired object is read again
		err = &refusal.Error{
			Reason: refusal.Internal, Text: fmt.Sprintf("object %s of the archive is missing or damaged: %v", o.Name, cause),
			Next: "put the object back, or reset the group's offsets behind it; `metaq archive verify` names them",
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.problem, r.problemAt = err, time.Now()
	if time.Since(r.loggedAt) > time.Minute {
		r.loggedAt = r.problemAt
		r.log.Error("messages cannot be read from the archive", "object", o.Name, "error", cause)
	}
	return err
}

// outage is the error of a request that has just failed because of the bucket, or nil.
func (r *Reader) outage() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.problem != nil && r.problem.Reason == refusal.Unavailable && time.Since(r.problemAt) < time.Second {
		return r.problem
	}
	return nil
}

// Problem returns the reason why a recent read failed, or "" if none failed.
func (r *Reader) Problem() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.problem == nil || time.Since(r.problemAt) > problemTime {
		return ""
	}
	return r.problem.Text
}
