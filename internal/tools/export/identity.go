package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strconv"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

var errRemade = errors.New("the topic was deleted and made anew, or is that of another cluster: export to a new place")

// describe asks the shard about the topic. The result is empty if it refuses, as Apache RocketMQ may.
func (s *shard) describe(ctx context.Context) (admin.Topic, error) {
	t, err := s.client.TopicOn(ctx, s.Topic, s.name)
	if refusal, refused := errors.AsType[*admin.Error](err); refused && withheld(refusal) {
		return admin.Topic{Brokers: make([]admin.TopicConfig, 1)}, nil
	}
	return t, err
}

// withheld says whether a broker will refuse the next question too. After another refusal, the export must not go on without the topic's ID.
func withheld(refusal *admin.Error) bool {
	return refusal.Code == protocol.RespNoPermission || refusal.Code == protocol.RespRequestCodeNotSupported || refusal.Code == protocol.RespSystemError
}

// checkIdentity compares the topic's ID with that in the target. The first broker that knows of IDs decides which that is.
func (e *Exporter) checkIdentity(ctx context.Context, t admin.Topic) error {
	if t.Brokers[0].StoredQueues == 0 { // an import may give a topic of Apache RocketMQ an ID, and it is still the same
		return nil
	}
	id, err := strconv.ParseUint(cmp.Or(t.ID, "0"), 10, 64)
	if err != nil {
		return fmt.Errorf("read the ID of the topic: %w", err)
	}
	stored := e.identity.Load()
	if stored == nil {
		if stored, err = e.loadIdentity(ctx, identity{id}); err != nil {
			return err
		}
		e.identity.Store(stored)
	}
	if entry.Recreated(stored.ID, id) {
		return fmt.Errorf("%s has an export of the topic with the ID %s, but now its ID is %d; %w", e.location, cmp.Or(entry.IDText(stored.ID), "none"), id, errRemade)
	}
	return nil
}

// loadIdentity reads the identity from the target, which gets first if it has none.
func (e *Exporter) loadIdentity(ctx context.Context, first identity) (*identity, error) {
	stored := new(identity)
	err := getJSON(ctx, e.location, identityName, stored)
	if errors.Is(err, fs.ErrNotExist) {
		if err = ignoreExist(createJSON(ctx, e.location, identityName, first)); err == nil {
			err = getJSON(ctx, e.location, identityName, stored) // another exporter may have been first
		}
	}
	return stored, err
}
