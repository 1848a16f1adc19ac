package manage

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net/http"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/refusal"
	"github.com/metaqio/metaq/internal/broker/sending"
	"github.com/metaqio/metaq/internal/protocols/problem"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// Outcome is what has become of one of several messages.
type Outcome struct {
	Sent    *Sent            `json:"sent,omitempty"`
	Problem *problem.Problem `json:"error,omitempty"`
}

// alone says whether a message needs what the broker does only for those that are not in a batch.
func (p *parcel) alone(t *entry.Topic) bool {
	for name := range message.Properties(p.Properties) {
		switch string(name) {
		case message.PropertyDelayLevel, message.PropertyTimerDelaySec, message.PropertyTimerDelayMs, message.PropertyTimerDeliverMs, message.PropertyPriority:
			return true
		}
	}
	config, _ := t.On(p.Shard)
	return config.Attributes["dedup"] != "" || strings.HasPrefix(t.Name, "%") // a duplicate has an offset of its own
}

// memberBytes is more than a message takes in a batch besides its body and properties.
const memberBytes = 32

// bundle says which parcels go together, by their indexes. Those for one queue keep their order.
func bundle(parcels []parcel, t *entry.Topic, maxBytes int) (bundles [][]int) {
	type destination struct {
		shard string
		queue int32
	}
	type open struct{ bundle, room int }
	last := map[destination]open{}
	for i := range parcels {
		p := &parcels[i]
		to, size := destination{p.Shard, p.Queue}, len(p.Body)+len(p.Properties)+memberBytes
		if p.alone(t) {
			size = maxBytes
		}
		o := last[to]
		if size > o.room {
			o, bundles = open{len(bundles), maxBytes}, append(bundles, nil)
		}
		bundles[o.bundle], last[to] = append(bundles[o.bundle], i), open{o.bundle, o.room - size}
	}
	return bundles
}

// SendAll stores messages, those for one queue together. It fails if it has stored none. Else it stops at the first error, so that no message
// overtakes another one, and the outcomes say which are stored.
func (m *Service) SendAll(ctx context.Context, c *broker.Caller, topic string, messages []Outgoing) ([]Outcome, error) {
	err := c.Require(clientRole(c))
	if err != nil {
		return nil, err
	}
	maxBytes, parcels, ids := m.opts.Broker.Config().MaxMessageBytes, make([]parcel, len(messages)), make([]string, len(messages))
	for i, o := range messages {
		o.ID = cmp.Or(o.ID, o.Properties[message.PropertyUniqueKey], message.NewUniqueKey())
		if parcels[i], err = o.parcel(topic, maxBytes); err != nil {
			return nil, refusal.New(refusal.Of(err).Reason, "messages[%d]: %v", i, err)
		}
		ids[i] = o.ID
	}
	t, err := m.writable(ctx, c, topic)
	for i, turn := 0, rand.Int(); i < len(parcels) && err == nil; i++ {
		err = m.route(&parcels[i], &t, messages[i].OrderKey, turn)
	}
	outcomes := make([]Outcome, len(messages))
	for n, members := range bundle(parcels, &t, maxBytes) {
		var sent sending.Sent
		if p := join(parcels, members); err == nil {
			sent, err = sendOp.On(ctx, m, c, p.Shard, p)
		}
		if err != nil && n == 0 {
			return nil, err
		}
		for k, i := range members {
			if err != nil {
				outcomes[i].Problem = problem.Of(err)
				continue
			}
			outcomes[i].Sent = new(sentOf(parcels[i].Shard, &sent, k))
			outcomes[i].Sent.ID = ids[i]
		}
		if err != nil {
			err = problem.New(http.StatusFailedDependency, "not-attempted", "another message of the request has failed", "send it again")
		}
	}
	return outcomes, nil
}

func join(parcels []parcel, members []int) parcel {
	p := parcels[members[0]]
	if len(members) > 1 {
		p.Batch, p.Properties, p.Body = true, nil, nil
		for _, i := range members {
			p.Body = message.AppendBatchMember(p.Body, 0, parcels[i].Body, parcels[i].Properties)
		}
	}
	return p
}
