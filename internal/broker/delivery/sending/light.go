package sending

import (
	"bytes"
	"context"
	"slices"

	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// A message may name light queues (property INNER_MULTI_DISPATCH, names that begin with %LMQ%). It is stored once, in its own queue, and has an offset
// in each of the light queues too. Those are made when somebody first sends to them or pulls them, and are pulled like queue 0 of a topic that nobody
// has configured. Groups whose names begin like that exist without being made.

// lightsOf finds the light queues that a message for d names, as a rule none. Offsets in them that it has already are taken away.
func (p *Pass) lightsOf(r *Request, body []byte, props *[]byte, info *scanned, d *destination) ([]*queue.Queue, error) {
	if info.lightsLen == 0 || !d.lights {
		return nil, nil
	}
	if info.numbered {
		*props = message.AppendWithout(nil, *props, message.PropertyMultiQueueOffset)
		*info = scan(*props)
	}
	names := (*props)[info.lightsAt : info.lightsAt+info.lightsLen]
	if err := p.admitLights(r, d, names, body); err != nil {
		return nil, err
	}
	return p.lights(names, r.internal)
}

// lights finds the light queues that a message names. One that is not there is ErrCold, or nil in what the broker itself sends: it is deleted.
func (p *Pass) lights(names []byte, internal bool) ([]*queue.Queue, error) {
	list := p.lightQueues[:0]
	for name := range bytes.SplitSeq(names, []byte{message.LightSeparator}) {
		t := p.store.Queues.Topic(name)
		if t == nil || !t.Light() {
			if internal {
				list = append(list, nil)
				continue
			}
			if err := message.ValidLight(string(name)); err != nil {
				return nil, refusal.New(refusal.MessageIllegal, "%s: %v", message.PropertyMultiDispatch, err)
			}
			if t != nil {
				return nil, refusal.New(refusal.MessageIllegal, "%s: %s is a topic that was configured, and no light queue", message.PropertyMultiDispatch, name)
			}
			return nil, store.ErrCold
		}
		if !t.Use(p.store.Now()) { // it is being deleted
			if internal {
				list = append(list, nil)
				continue
			}
			return nil, store.ErrCold
		}
		if slices.Contains(list, t.Queues[0]) {
			return nil, refusal.New(refusal.MessageIllegal, "%s names the light queue %s twice", message.PropertyMultiDispatch, name)
		}
		list = append(list, t.Queues[0])
	}
	p.lightQueues = list
	return list, nil
}

// noOffset stands in a message for its offset in a light queue that is gone.
const noOffset = "-000000000000000001"

// appendOffsets appends the property for a message's offsets in light queues, with space for the offsets, to the properties that begin at
// dst[props]. It returns where the first offset goes.
func appendOffsets(dst []byte, props int, lights []*queue.Queue) (out []byte, at int) {
	if len(dst) > props && dst[len(dst)-1] != 2 {
		dst = append(dst, 2)
	}
	dst = append(dst, message.PropertyMultiQueueOffset+"\x01"...)
	at = len(dst)
	for range lights {
		dst = append(append(dst, noOffset...), message.LightSeparator)
	}
	dst[len(dst)-1] = 2
	return dst, at
}

// addToLightQueues makes the next message of the batch get offsets in light queues too. at is the index that appendOffsets has returned.
func (p *Pass) addToLightQueues(lights []*queue.Queue, at int) {
	for i, q := range lights {
		if q != nil {
			p.tx.Batch.Claims = append(p.tx.Batch.Claims, q.Claim(len(p.tx.Batch.Msgs), at+i*(message.LightOffset+1)))
		}
	}
}

// EnsureLights makes the light queues that the messages of a request name. A [Copy] enters only those that exist.
func (s *Service) EnsureLights(ctx context.Context, r *Request) error {
	names := [][]byte{r.Topic}
	add := func(props []byte) {
		if list, ok := message.Property(props, message.PropertyMultiDispatch); ok && message.HasLights(r.Topic) {
			names = append(names, bytes.Split(list, []byte{message.LightSeparator})...)
		}
	}
	add(r.Properties)
	if r.Batch {
		members := message.NewBatchReader(r.Body)
		for _, _, props, ok := members.Next(); ok; _, _, props, ok = members.Next() {
			add(props)
		}
	}
	return s.registry.EnsureLights(ctx, names...)
}
