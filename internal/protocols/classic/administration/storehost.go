package administration

import (
	"github.com/metaqio/metaq/internal/base/overflow"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// forTools returns looked-up records with the current leader as their store host, if the caller is Java and the shard is replicated.
// RocketMQ's tools consider a message consumed only if its store host is the broker's address. The offset ID that they derive contains the
// same position, and an address that works even when the node that stored the message is gone.
func (r *request) forTools(records []byte) []byte {
	if r.Flag&protocol.FlagLargeProperties == 0 {
		records = overflow.Strip(records, 0)
	}
	if r.Language != protocol.LanguageJava || r.b.Config().Shards == nil {
		return records
	}
	out := make([]byte, 0, len(records))
	for rest := records; len(rest) > 0; {
		var rec message.Record
		n, err := rec.Parse(rest)
		if err != nil || rec.Check() != nil { // the caller gets what is stored
			return records
		}
		rec.StoreHost = r.caller.Host
		out, rest = message.AppendRecord(out, &rec), rest[n:]
	}
	return out
}
