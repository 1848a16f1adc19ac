package sending

import (
	"github.com/metaqio/metaq/internal/storage/view/dedup"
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
func (p *Pass) once(d *destination, record, unique []byte, hash uint64, props int, traits dedup.Traits, unchecked bool) {
	if !traits.Counts() {
		return
	}
	key := unique
	if on := d.window.On(); on != message.PropertyUniqueKey {
		if key, _ = message.Property(record[props:], on); len(key) == 0 {
			return
		}
		hash = dedup.Hash(key)
	} else if len(key) == 0 {
		return
	}
	if unchecked {
		key = key[:0]
	}
	b, keyAt := p.tx.Batch, cap(record)-cap(key) // both end where their memory ends
	b.Claims = append(b.Claims, d.window.Claim(len(b.Msgs)-1, hash, keyAt, len(key)))
}
