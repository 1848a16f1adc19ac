package manage

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// askTime is how long a client may take to answer.
const askTime = 10 * time.Second

// question is a query to a member of a group.
type question struct {
	Group, Client string
	Threads       bool
	Position      int64
}

// ask sends the question to a member, and decodes the answer.
func (q *question) ask(ctx context.Context, s Shard, into any, ask func(context.Context) (clients.Told, error)) error {
	if ids := s.Clients.MemberIDs(q.Group); q.Client == "" && len(ids) > 0 {
		q.Client = ids[0]
	}
	if s.Clients.Newest(q.Group, q.Client) == nil {
		return refusal.New(refusal.NotOnline, "no member %.255q of group %.255q is connected", q.Client, q.Group)
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	told, err := ask(ctx)
	switch {
	case err != nil:
		return WithDefaultReason(err, refusal.NotOnline)
	case told.Code == protocol.RespConsumeMsgTimeout:
		return refusal.New(refusal.ClientSilent, "client %s: %s", q.Client, told.Remark)
	case told.Code != protocol.RespSuccess:
		return refusal.New(refusal.Unsupported, "client %s refuses with code %d: %s", q.Client, told.Code, told.Remark)
	}
	return q.read(told.Body, into)
}

func (q *question) read(answer []byte, into any) error {
	if err := protocol.ParseJSON(answer, into); err != nil {
		return refusal.New(refusal.Unsupported, "the answer of client %s cannot be read: %v", q.Client, err)
	}
	return nil
}

// Running is the runtime state that a member of a group reports about itself.
type Running struct {
	Properties map[string]string `json:"properties,omitempty"`
	Queues     []HeldQueue       `json:"queues"`
	Threads    string            `json:"threads,omitempty" doc:"Their stack traces."`
}

// HeldQueue is a queue that a member of a group is consuming.
type HeldQueue struct {
	Topic       string    `json:"topic"`
	Shard       string    `json:"shard"`
	Queue       int32     `json:"queue"`
	Committed   int64     `json:"committed"`
	Cached      int64     `json:"cached" doc:"Messages that it has fetched and not consumed."`
	CachedMin   int64     `json:"cached_min" doc:"The offset of the first of them."`
	Locked      bool      `json:"locked"`
	LastPull    time.Time `json:"last_pull,omitzero"`
	LastConsume time.Time `json:"last_consume,omitzero"`
}

var runningOp = DefineRead("running", func(ctx context.Context, s Shard, q question) (Running, error) {
	var info protocol.ConsumerRunningInfo
	var queues map[protocol.MessageQueue]struct {
		Committed   int64 `json:"commitOffset"`
		Cached      int64 `json:"cachedMsgCount"`
		CachedMin   int64 `json:"cachedMsgMinOffset"`
		Locked      bool  `json:"locked"`
		LastPull    int64 `json:"lastPullTimestamp"`
		LastConsume int64 `json:"lastConsumeTimestamp"`
	}
	err := q.ask(ctx, s, &info, func(ctx context.Context) (clients.Told, error) {
		return s.admin().RunningInfo(ctx, q.Group, q.Client, q.Threads)
	})
	if err == nil && len(info.MqTable) > 0 {
		err = q.read(info.MqTable, &queues)
	}
	r := Running{Properties: info.Properties, Queues: []HeldQueue{}, Threads: info.Jstack}
	for id, h := range queues {
		r.Queues = append(r.Queues,
			HeldQueue{id.Topic, id.BrokerName, id.QueueId, h.Committed, h.Cached, h.CachedMin, h.Locked, TimeFromMillis(h.LastPull), TimeFromMillis(h.LastConsume)})
	}
	slices.SortFunc(r.Queues, func(a, b HeldQueue) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Shard, b.Shard), cmp.Compare(a.Queue, b.Queue))
	})
	return r, err
})

// Running asks a member of a group what it is doing, through the first shard that it is connected to.
func (m *Service) Running(ctx context.Context, c *broker.Caller, group, client string, threads bool) (r Running, err error) {
	for _, name := range m.router.ShardsWithLeader() {
		if r, err = runningOp.Admitted(ctx, m, c, admission.InspectClient, admission.Group.Named(group), name,
			question{Group: group, Client: client, Threads: threads}); !refusal.Is(err, refusal.NotOnline) {
			break
		}
	}
	return r, err
}

// Consumed is the result of making a member consume a message directly.
type Consumed struct {
	Result string `json:"result" doc:"As the client says it, such as CR_SUCCESS or CR_LATER."`
	Remark string `json:"remark,omitempty"`
	Millis int64  `json:"duration_ms"`
}

var consumeOp = Define("consume-now", func(ctx context.Context, s Shard, q question) (Consumed, error) {
	r, err := s.Record(q.Position)
	if err != nil {
		return Consumed{}, err
	}
	var result protocol.ConsumeMessageDirectlyResult
	err = q.ask(ctx, s, &result, func(ctx context.Context) (clients.Told, error) {
		return s.admin().ConsumeNow(ctx, q.Group, q.Client, "", string(message.AppendOffsetID(nil, r.StoreHost, r.Position)), r.Position)
	})
	return Consumed{result.ConsumeResult, result.Remark, result.SpentTimeMills}, err
})

// ConsumeNow makes a member of a group, or any member for "", consume a message directly, bypassing the queue.
func (m *Service) ConsumeNow(ctx context.Context, c *broker.Caller, group, client string, at Ref) (Consumed, error) {
	return consumeOp.Admitted(ctx, m, c, admission.Redeliver, admission.Group.Named(group), at.Shard,
		question{Group: group, Client: client, Position: at.Position})
}
