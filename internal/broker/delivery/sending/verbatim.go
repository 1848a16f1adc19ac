package sending

import (
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/key"
	"github.com/metaqio/metaq/message"
)

// AppendVerbatim puts a record of another broker into a batch as it is: no rule of its topic applies, and it does not wait for a time.
// REQUIRES: its topic is no system topic, and it has no offsets of light queues.
func AppendVerbatim(b *shard.Batch, to shard.Target, rec *message.Record) {
	start, info := len(b.Records), scan(rec.Properties)
	b.Records = message.AppendRecord(b.Records, rec)
	addMsg(b, to, start, info.tagHash(rec.Properties), false)
	b.Keys = index(b.Keys, len(b.Msgs)-1, key.Topic(rec.Topic), rec.Properties[info.keyAt:][:info.keyLen], rec.Properties[info.keysAt:][:info.keysLen])
}
