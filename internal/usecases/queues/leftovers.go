package queues

import (
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admin"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

// A deleted queue takes its retry topic along. Its dead letters outlive it, and so do those of a binding. The leader of the control shard
// deletes such topics once they are empty, and also the retry topics that release 1.0 has left. Nothing tells those from the retry topics of
// other deleted groups, which go too.

const (
	sweepPeriod     = 10 * time.Minute
	sweepRetryPause = 10 * time.Second
	// sweptAtOnce is the number of topics that one entry deletes.
	sweptAtOnce = 500
)

// leftoversInUseOp changes nothing, but a replaced leader must not answer it.
var leftoversInUseOp = manage.Define("leftovers-in-use", func(_ context.Context, s manage.Shard, topics []string) ([]string, error) {
	return s.Admin(s.Caller).LeftoversInUse(topics), nil
})

// removeLeftovers follows the deletion of a queue's group.
func (s *Service) removeLeftovers(ctx context.Context, c *broker.Caller, group string) error {
	_, err := s.control.Admin(c).DeleteLeftovers(ctx, message.RetryTopic(group))
	if _, hasDeadLetters := s.control.CatalogTopic(message.DLQTopic(group)); hasDeadLetters {
		select {
		case s.sweepNow <- struct{}{}:
		default:
		}
	}
	return err
}

// runSweeps deletes unused leftovers while this node leads the control shard.
func (s *Service) runSweeps(ctx context.Context) {
	for ctx.Err() == nil {
		l, pause := s.control.Leader(), sweepPeriod
		if l.Here {
			if err := s.sweep(s.control.InTerm(ctx, l.Term)); err != nil && ctx.Err() == nil {
				pause = sweepRetryPause
				s.opts.Log.Warn("the empty topics of deleted queues and groups are not removed yet; that is tried again", "error", err)
			}
		}
		select {
		case <-time.After(pause):
		case <-s.sweepNow:
		case <-l.Changed:
		case <-ctx.Done():
		}
	}
}

func (s *Service) sweep(ctx context.Context) error {
	server, total := broker.ServerCaller(), 0
	for some := range slices.Chunk(slices.DeleteFunc(s.control.Admin(server).Leftovers(), s.servesBinding), sweptAtOnce) {
		s.opts.Manage.Settle(ctx) // each shard knows that the groups are gone, and stores nothing more for them
		parts, missing, err := leftoversInUseOp.All(ctx, s.opts.Manage, server, some)
		if err := manage.RequireAll(missing, err); err != nil {
			return err
		}
		inUse := slices.Concat(parts...)
		deleted, err := s.control.Admin(server).DeleteLeftovers(ctx, slices.DeleteFunc(some, func(topic string) bool {
			return slices.Contains(inUse, topic) || s.servesBinding(topic)
		})...)
		if err != nil {
			return err
		}
		total += deleted
	}
	if total > 0 {
		s.opts.Log.Info("the empty retry and dead-letter topics of deleted queues and groups are removed", "topics", total)
	}
	return nil
}

// servesBinding reports whether a topic is the source of a binding, or is for the dead letters of one.
func (s *Service) servesBinding(topic string) bool {
	g := s.opts.Graph.Graph()
	group, _ := admin.GroupOfLeftover(topic)
	binding, ofBinding := letters.BindingOf(group)
	return ofBinding && g.Binding(binding) != nil || len(g.Bindings(graph.Node(topic))) > 0
}
