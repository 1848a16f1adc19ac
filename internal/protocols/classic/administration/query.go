package administration

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/observe/search"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// The maximum number of messages that a query returns, whatever the client asks for.
const (
	maxQueryResults     = 64 // maxMsgsNumBatch
	maxUniqueKeyResults = 32 // defaultQueryMaxNum
)

// QUERY_MESSAGE (12)
//
// * success: the newest records with the key, in the order of the log
// * nothing found: 22, with the same header
// * a query by unique key has a limit of its own, whatever it asks for
func queryMessage(ctx context.Context, r *request) *protocol.Command {
	var h protocol.QueryMessageRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	q := search.Query{Topic: h.Topic, Key: h.Key, Begin: h.BeginTimestamp, End: h.EndTimestamp, Max: int(min(h.MaxNum, maxQueryResults))}
	switch h.IndexType {
	case "K":
		q.Kind = search.WordOfKeys
	case "U":
		q.Kind = search.UniqueKey
	case "T":
		q.Kind = search.Tag
	}
	if h.UniqueKeyQuery {
		q.Kind, q.Max = search.UniqueKey, maxUniqueKeyResults
	}
	if q.Max <= 0 {
		q.Max = maxQueryResults
	}
	res, err := r.admin().Query(ctx, &q)
	if err == nil {
		err = r.admin().AuthorizeBodies(ctx, res.Records)
	}
	if err != nil {
		return r.fail(err)
	}
	a := r.ok()
	if res.Count == 0 {
		a = r.Reply(protocol.RespQueryNotFound, "can not find message, maybe time range not correct")
	}
	answer := protocol.QueryMessageResponse{IndexLastUpdateTimestamp: res.LastTime, IndexLastUpdatePhyoffset: int64(res.LastPosition)}
	answer.Encode(&a.Ext)
	a.Body = r.forTools(res.Records)
	return a
}
