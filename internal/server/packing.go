package server

import (
	"context"
	"errors"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// runPacking follows the setting packed-records, the upgrades of other nodes, and the format that they have raised.
func (n *Server) runPacking(ctx context.Context) error {
	for period.Sleep(ctx, time.Second) {
		n.decidePacking()
	}
	return nil
}

func (n *Server) decidePacking() {
	setting := n.settings().PackedRecords
	wanted, allowed := setting == daemon.PackingOn || setting == daemon.PackingAuto && n.founded, n.dataFormat() >= entry.FormatPacked
	if wanted && !allowed {
		var err error
		if n.raise != nil {
			err = n.raise(entry.FormatPacked)
		}
		if allowed = err == nil; !allowed && (setting == daemon.PackingOn || !errors.Is(err, shard.ErrOlderMember)) && !n.warnedOfPacking {
			n.warnedOfPacking = true
			n.log.Warn("records are not packed yet", "error", err)
		}
	}
	n.packs.Store(allowed && setting != daemon.PackingOff)
}

// dataFormat is what the node's data need; 0 if there is no folder to say so.
func (n *Server) dataFormat() int {
	switch {
	case n.cluster != nil:
		return n.cluster.DataFormat()
	case n.data != nil:
		return n.data.Format()
	}
	return 0
}
