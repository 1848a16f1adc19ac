package sending

import (
	"github.com/metaqio/metaq/internal/storage/view/dedup"
	"github.com/metaqio/metaq/message"
)

// Deduplication has three steps:
//
//   - The pass finds the key and its hash.
//   - The log's writer decides when it assigns the offset, by the keys in the window and those in flight. Two copies that arrive
//     at the same time, in any connections and batches, are therefore stored once.
//   - A duplicate is left out of the entry, and answered when everything before it is committed.

// deduplicate marks the newest message of the batch for deduplication, if its topic has a window that applies to it. The record is
// complete: record[props:] are its properties. unique is the record's unique key, and hash is that key's hash.
func (p *Pass) deduplicate(d *destination, record, unique []byte, hash uint64, props int, traits dedup.Traits, unchecked bool) {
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
