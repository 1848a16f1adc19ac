package server

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// formatFeature is a way to store the log that needs a data format. With the value auto it is on if the data have that format.
type formatFeature struct {
	on, auto atomic.Bool
	warned   bool
}

// runFormats follows the settings packed-records and compress-after, the upgrades of other nodes, and the format that they have raised.
func (n *Server) runFormats(ctx context.Context) error {
	for period.Sleep(ctx, time.Second) {
		n.decideFormats()
	}
	return nil
}

func (n *Server) decideFormats() {
	s := n.settings()
	n.decide(&n.packing, entry.FormatPacked, s.PackedRecords == daemon.SwitchAuto, s.PackedRecords == daemon.SwitchOff, "packed-records")
	n.decide(&n.compression, entry.FormatCompressed, s.CompressAfter == daemon.AutoDuration, s.CompressAfter == 0, "compress-after")
}

func (n *Server) decide(f *formatFeature, format int, auto, off bool, setting string) {
	allowed := n.dataFormat() >= format
	if !allowed && !off && (!auto || n.founded) {
		var err error
		if n.raise != nil {
			err = n.raise(format)
		}
		if allowed = err == nil; !allowed && (!auto || !errors.Is(err, shard.ErrOlderMember)) && !f.warned {
			f.warned = true
			n.log.Warn("a setting has no effect yet, because it needs a newer data format", "setting", setting, "error", err)
		}
	}
	f.auto.Store(auto)
	f.on.Store(allowed && !off)
}

// recordPacking returns which records are packed. A cluster packs all, because each byte is sent to the other nodes and written by each.
func (n *Server) recordPacking() shard.Packing {
	switch {
	case !n.packing.on.Load():
		return shard.PackNone
	case n.cluster == nil && n.packing.auto.Load():
		return shard.PackBatches
	}
	return shard.PackAll
}

// compressAfter returns the age at which segments are compressed; 0 if they are not.
func (n *Server) compressAfter(setting time.Duration) time.Duration {
	switch {
	case !n.compression.on.Load():
		return 0
	case setting == daemon.AutoDuration:
		return time.Hour
	}
	return setting
}

// expiresOnTime keeps an upgrade from deleting messages that a quiet server has served so far.
func (n *Server) expiresOnTime(setting daemon.Switch) bool {
	return setting == daemon.SwitchOn || setting == daemon.SwitchAuto && n.foundedWith(entry.FormatRetention)
}

// kafkaOffsetsRetention keeps an upgrade from deleting offsets. 0 is for ever.
func (n *Server) kafkaOffsetsRetention() time.Duration {
	switch setting := n.settings().KafkaOffsetsRetention; {
	case setting != daemon.AutoDuration:
		return setting
	case n.foundedWith(entry.FormatStatedCommits):
		return 7 * 24 * time.Hour // the default of Kafka's offsets.retention.minutes
	}
	return 0
}

// foundedWith reports whether the server or cluster was founded by a release that reads a data format.
func (n *Server) foundedWith(format int) bool {
	if n.cluster != nil {
		return n.cluster.FirstFormat() >= format
	}
	return n.data == nil || n.data.Node.First >= format
}

// mayUseSequences keeps an ordinary send from raising the data format, after which the cluster could not go back to its earlier release.
func (n *Server) mayUseSequences() bool {
	return n.cluster == nil || n.cluster.DataFormat() >= entry.FormatProducers
}

// dataFormat returns what the node's data need; 0 if there is no folder to say so.
func (n *Server) dataFormat() int {
	switch {
	case n.cluster != nil:
		return n.cluster.DataFormat()
	case n.data != nil:
		return n.data.Format()
	}
	return 0
}
