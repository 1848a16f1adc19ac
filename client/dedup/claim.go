package dedup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/dedup/internal/records"
)

// claim is one attempt to get the exclusive right to handle a message, by leasing the message's deduplication records in the store.
type claim struct {
	d       *Dedup
	names   records.Names
	holder  string   // unique ID of this attempt, which the store saves as the owner of the leases
	granted []string // names of the deduplication records that this attempt has leased
}

// acquire tries to lease the message, and returns the result and the time at which the lease expires. The lease time counts from the start
// of the request to the store. If the store took half of the lease time to answer, acquire asks again, up to three times in all.
func (c *claim) acquire(ctx context.Context) (state State, until time.Time, err error) {
	lease := c.d.o.lease
	for range 3 {
		until = time.Now().Add(lease)
		state, err = c.leaseDedupRecords(ctx)
		if err != nil || state != Mine || time.Until(until) > lease/2 {
			return state, until, err
		}
	}
	if time.Now().Before(until) {
		return Mine, until, nil
	}
	return Taken, until, fmt.Errorf("the store takes more than %v (option Lease) to answer", lease)
}

// leaseDedupRecords leases the deduplication records of the message (see records.Names). It first claims the plain record, which has no
// topic in its name. If the key is scoped by topic, it then claims the record for the message's topic and returns that record's state.
//
// A plain record that is done and has no marker record means that the key is done for all topics. leaseDedupRecords checks that case twice
// before it returns Done, because the plain record and the marker may both expire between the two queries.
func (c *claim) leaseDedupRecords(ctx context.Context) (State, error) {
	for range 2 {
		state, err := c.leaseDedupRecord(ctx, c.names.Plain)
		if err != nil || state == Taken || c.names.Scoped == "" {
			return state, err
		}
		scoped := state == Mine
		if !scoped {
			if scoped, err = c.isKeyScopedByTopic(ctx); err != nil {
				return Taken, err
			}
		}
		if scoped {
			return c.leaseDedupRecord(ctx, c.names.Scoped)
		}
	}
	return Done, nil
}

// leaseDedupRecord asks the store for a lease on one deduplication record, and keeps the list of leased records, c.granted, up to date.
func (c *claim) leaseDedupRecord(ctx context.Context, record string) (State, error) {
	state, err := c.d.store.Claim(ctx, record, c.holder, c.d.o.lease)
	if err != nil {
		return Taken, err
	}
	c.granted = slices.DeleteFunc(c.granted, func(held string) bool { return held == record })
	if state == Mine {
		c.granted = append(c.granted, record)
	}
	return state, nil
}

// isKeyScopedByTopic reports whether the store has the marker record, which says that this key is deduplicated separately for each topic. A
// Store has no read method, so isKeyScopedByTopic claims the marker record and releases it again.
func (c *claim) isKeyScopedByTopic(ctx context.Context) (bool, error) {
	state, err := c.d.store.Claim(ctx, c.names.Marker, c.holder, c.d.o.lease)
	if err == nil && state == Mine {
		err = c.d.store.Release(ctx, c.names.Marker, c.holder)
	}
	return state == Done, err
}

// renew extends the leases, and reports whether this claim still has all of them.
func (c *claim) renew(ctx context.Context) (ours bool, err error) {
	for _, record := range c.granted {
		if state, err := c.d.store.Claim(ctx, record, c.holder, c.d.o.lease); err != nil || state != Mine {
			return false, err
		}
	}
	return true, nil
}

// finishOrReleaseTimeout limits the time for marking a message as done in the store, or for releasing its leases.
const finishOrReleaseTimeout = 10 * time.Second

// finish records the message as done, even if ctx has ended.
func (c *claim) finish(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishOrReleaseTimeout)
	defer cancel()
	order := c.granted
	if n := c.names; n.Scoped != "" && slices.Contains(c.granted, n.Plain) {
		// The marker record says that the key is deduplicated per topic. Without the marker, the plain record would suppress the key in all
		// topics. The marker is therefore written twice: it must exist before the plain record does, and must expire later.
		order = []string{n.Scoped, n.Marker, n.Plain, n.Marker}
	}
	for _, record := range order {
		if err := c.d.store.Finish(ctx, record, c.holder); err != nil {
			return err
		}
	}
	return nil
}

// release ends the leases without marking the message as done, even if ctx has ended.
func (c *claim) release(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishOrReleaseTimeout)
	defer cancel()
	for _, record := range slices.Backward(c.granted) {
		err = errors.Join(err, c.d.store.Release(ctx, record, c.holder))
	}
	return err
}
