package server

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/cluster"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// takeovers returns what the node needs of the data folder and the control shard in a takeover.
func (n *Server) takeovers(folder string) cluster.Takeovers {
	replica := func(name string) shard.Options {
		return shard.Options{FS: n.opts.Disk, Dir: filepath.Join(folder, name), ID: n.cluster.Self().ID, Log: n.log}
	}
	return cluster.Takeovers{
		Inspect: func(name string, applied int64) (takeover.End, error) {
			end, err := shard.InspectEnd(replica(name), message.Position(applied))
			return endOf(end), err
		},
		Regroup: func(name string, voters []uint64, ran bool) error {
			switch o := replica(name); {
			case slices.Contains(voters, o.ID):
				return shard.Secede(o, voters...)
			case ran: // the log that is kept has all that was committed of this one
				return shard.Discard(o)
			default:
				_, err := shard.Abandon(o, int(time.Now().Unix()))
				return err
			}
		},
		Stored: func() []takeover.Takeover { return n.topology.StoredTakeovers() },
		Fenced: func(ctx context.Context, cluster, address string) error {
			return n.topology.RecordFenced(ctx, cluster, address)
		},
	}
}

func endOf(end shard.LogEnd) takeover.End {
	last := end.Newest
	if last.Index == 0 {
		return takeover.End{}
	}
	return takeover.End{
		Entry: takeover.Entry{Term: last.Term, Index: last.Index}, Start: int64(last.Position), Position: int64(last.Position) + int64(last.Size),
		Written: time.UnixMilli(last.Time).UTC(), Committed: end.Committed, Changed: end.Changed,
	}
}

// completingTakeovers returns the duty that the control shard's leader has after a takeover.
func (n *Server) completingTakeovers() broker.Duty {
	log := daemon.Throttle(n.log, refusedEvery)
	return broker.Duty{Begin: func(context.Context) error { return nil }, Run: func(ctx context.Context) error {
		n.topology.CompleteTakeovers(ctx, func(err error) { log.Info("the takeover is not complete yet; it is tried again", "reason", err) })
		return nil
	}}
}

// lastTakeover describes the latest takeover, for alarms and metrics.
func (n *Server) lastTakeover() (s sample.Takeover) {
	if n.cluster == nil {
		return s
	}
	if all := n.cluster.Takeovers(); len(all) > 0 {
		t := &all[len(all)-1]
		s.Time, s.Foreign = t.Time, n.cluster.ForeignAddresses()
		for _, f := range t.Forks {
			if _, ok := t.Salvaged[f.Shard]; !ok && len(t.GivenUp) > 0 && slices.Contains(n.Shards(), f.Shard) {
				s.Unsalvaged = append(s.Unsalvaged, f.Shard)
			}
		}
	}
	return s
}
