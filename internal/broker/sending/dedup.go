package sending

import (
	"github.com/metaqio/metaq/internal/shard"
	"github.com/metaqio/metaq/internal/view/dedup"
	"github.com/metaqio/metaq/message"
)

// How a message is stored once, in a topic that wants that:
//
//   - The pass finds the key and its hash.
//   - The tail decides, when it numbers the message: by what is in the window, and on its way there. So two copies that
//     come at the same time, in whatever connections and batches, are one message.
//   - A duplicate is left out of the entry, and answered when everything before it is committed.

// once has the tail store the newest message of the batch once, if its topic has a window and it counts there. The record is
// complete: record[props:] are its properties. unique is the unique key in it, with its hash.
func (p *Pass) once(d *destination, record, unique []byte, hash uint64, props int, queueID int32, traits dedup.Traits, unchecked bool) {
	if !traits.Counts() {
		return
	}
	key := unique
	if on := d.window.On(); on != message.PropertyUniqueKey {
		if key, _ = message.Property(record[props:], on); len(key) == 0 {
			return
		}
		hash = dedup.Hash(key)
	}
	p.tx.Batch.Onces = append(p.tx.Batch.Onces, shard.Once{
		Window: d.window, Hash: hash, Msg: int32(len(p.tx.Batch.Msgs) - 1), Queue: queueID, Unchecked: unchecked,
		KeyAt: int32(cap(record) - cap(key)), KeyLen: int32(len(key)), // both end where their memory ends
	})
}
