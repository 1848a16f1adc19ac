package shards

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/records"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/broker/registry"
	"github.com/metaqio/metaq/message"
)

// settleTime is how long a change waits for the shards: longer than an election, and shorter than the 3 s that clients wait.
const settleTime = 2 * time.Second

const tombstones = records.Table[bool](registry.Tombstones)

// Settle waits a moment for all shards to have what the control shard has now. One that does not answer copies it when it is back.
func (h *Host) Settle(ctx context.Context) {
	if h != nil {
		ctx, cancel := context.WithTimeout(ctx, settleTime)
		defer cancel()
		_ = h.settle(ctx) // the change is committed in any case
	}
}

// settle has all shards copy, and then drops the tombstones that every shard which they concern has seen.
func (h *Host) settle(ctx context.Context) error {
	control := h.opts.Control
	var keys []string
	for row := range tombstones.Ascend(control.Records, "") {
		keys = append(keys, row.Key)
	}
	at, names := control.Shard().Applied(), Layout(control).Names()
	errs := make([]error, len(names))
	var calls sync.WaitGroup
	for i := 1; i < len(names); i++ {
		calls.Go(func() { _, errs[i] = h.call(ctx, call{Shard: names[i], Sync: at}) })
	}
	calls.Wait()
	err := errors.Join(errs...)
	var seen []records.Change
	for _, key := range keys {
		if i := slices.Index(names, registry.ParseTombstone(key).Shard); err == nil || i >= 0 && errs[i] == nil {
			seen = append(seen, tombstones.Delete(key))
		}
	}
	return errors.Join(err, control.Records.WriteAll(ctx, seen...))
}

// sweep completes the deletions that nobody waits for, until ctx ends. It sleeps while there are none.
func (h *Host) sweep(ctx context.Context) error {
	for {
		changed := tombstones.Changed(h.opts.Control.Records)
		var due <-chan time.Time
		if tombstones.Len(h.opts.Control.Records) > 0 {
			changed, due = nil, time.After(time.Second)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-due:
			_ = h.settle(ctx) // they stay for the next round
		}
	}
}

// sync is a leader's part of settle.
func (h *Host) sync(ctx context.Context, shard string, at message.Position) error {
	r := h.borrow(shard)
	if r == nil {
		return refusal.ErrFollower
	}
	defer r.users.Done()
	if !r.broker.Leader().Here {
		return refusal.ErrFollower
	}
	defer h.opts.Refresh()
	return r.catalog.Sync(ctx, at)
}

// request is registry.Sharing.Request.
func (h *Host) request(ctx context.Context, catalog *broker.CatalogSync, m registry.Missing) error {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	r, err := h.call(ctx, call{Shard: h.controlName(), Missing: &m})
	if err != nil {
		return err
	}
	return catalog.Sync(ctx, r.At)
}

func (h *Host) fence(ctx context.Context) (message.Position, error) {
	r, err := h.call(ctx, call{Shard: h.controlName()})
	return r.At, err
}

// askControl is classic.Options.Control.
func (h *Host) askControl(ctx context.Context, by *broker.Caller, frame []byte) ([]byte, error) {
	a := &adminCall{Frame: frame, Protocol: by.Protocol, User: by.User, Token: by.Token, Role: by.Role, Addr: by.Addr}
	r, err := h.call(ctx, call{Shard: h.controlName(), Admin: a})
	return r.Frame, err
}
