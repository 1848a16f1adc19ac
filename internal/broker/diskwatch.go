package broker

import (
	"context"
	"time"
)

// runDiskWatch watches the disk until ctx ends, whatever holds up retention meanwhile:
// giving up segments may take long just when the disk is full and slow.
func (b *Broker) runDiskWatch(ctx context.Context) error {
	tick := time.NewTicker(b.conf.Load().RetentionPeriod)
	defer tick.Stop()
	unmade := b.shard.Full() // see ensureSystem
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			b.watchDisk()
			unmade = unmade && b.makeSystem(ctx) != nil
		}
	}
}
