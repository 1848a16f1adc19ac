package dedup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/metaqio/metaq/client/dedup/internal/records"
)

// claim is one attempt to get the records of a message.
type claim struct {
	d       *Dedup
	names   records.Names
	holder  string
	granted []string // the records that the store has granted to this owner
}

// take asks for the message, and tells until when it is ours. A lease counts from the question, so after a slow answer it asks again.
func (c *claim) take(ctx context.Context) (state State, until time.Time, err error) {
	lease := c.d.o.lease
	for range 3 {
		until = time.Now().Add(lease)
		state, err = c.decide(ctx)
		if err != nil || state != Mine || time.Until(until) > lease/2 {
			return state, until, err
		}
	}
	if time.Now().Before(until) {
		return Mine, until, nil
	}
	return Taken, until, fmt.Errorf("the store takes more than %v (option Lease) to answer", lease)
}

// decide lets the scoped record decide, unless the plain record is done and has no marker. Both may expire between the two questions,
// so that result has to come twice.
func (c *claim) decide(ctx context.Context) (State, error) {
	for range 2 {
		state, err := c.ask(ctx, c.names.Plain)
		if err != nil || state == Taken || c.names.Scoped == "" {
			return state, err
		}
		scoped := state == Mine
		if !scoped {
			if scoped, err = c.hasMarker(ctx); err != nil {
				return Taken, err
			}
		}
		if scoped {
			return c.ask(ctx, c.names.Scoped)
		}
	}
	return Done, nil
}

func (c *claim) ask(ctx context.Context, record string) (State, error) {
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

// hasMarker reports whether the marker is done. A claim is the only way to read a Store.
func (c *claim) hasMarker(ctx context.Context) (bool, error) {
	state, err := c.d.store.Claim(ctx, c.names.Marker, c.holder, c.d.o.lease)
	if err == nil && state == Mine {
		err = c.d.store.Release(ctx, c.names.Marker, c.holder)
	}
	return state == Done, err
}

// renew extends the leases, and reports whether the message is still ours.
func (c *claim) renew(ctx context.Context) (ours bool, err error) {
	for _, record := range c.granted {
		if state, err := c.d.store.Claim(ctx, record, c.holder, c.d.o.lease); err != nil || state != Mine {
			return false, err
		}
	}
	return true, nil
}

// recordTimeout limits the time for recording the result of some work in the store.
const recordTimeout = 10 * time.Second

// finish records the message as done, also if ctx has ended.
func (c *claim) finish(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	order := c.granted
	if n := c.names; n.Scoped != "" && slices.Contains(c.granted, n.Plain) {
		order = []string{n.Scoped, n.Marker, n.Plain, n.Marker} // the marker has to exist before the plain record, and to expire after it
	}
	for _, record := range order {
		if err := c.d.store.Finish(ctx, record, c.holder); err != nil {
			return err
		}
	}
	return nil
}

// release gives the records back, also if ctx has ended.
func (c *claim) release(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	for _, record := range slices.Backward(c.granted) {
		err = errors.Join(err, c.d.store.Release(ctx, record, c.holder))
	}
	return err
}
