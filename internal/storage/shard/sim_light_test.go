package shard_test

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/message"
)

// simLights is how many light queues the simulation has.
const simLights = 4

// sendLight sends a message that stands in light queues too.
func (c *simCommands) sendLight(n *node) {
	b := &shard.Batch{}
	c.w.sent++
	body := fmt.Sprintf("%c%d", 'a'+c.w.sent%5, c.w.sent)
	var names []string
	var queues []*queue.Queue
	n.r.RLock()
	for i := range simLights {
		name := fmt.Sprint(message.LightPrefix, i)
		if t := n.r.queues.Topic([]byte(name)); t != nil && c.w.rng.IntN(2) == 0 {
			names, queues = append(names, name), append(queues, t.Queues[0])
		}
	}
	n.r.RUnlock()
	if len(names) == 0 {
		return
	}
	offsets := strings.TrimSuffix(strings.Repeat(strings.Repeat("0", message.LightOffset)+",", len(names)), ",")
	props := fmt.Appendf(nil, "%s\x01%s\x02%s\x01%s\x02", message.PropertyMultiDispatch, strings.Join(names, ","), message.PropertyMultiQueueOffset, offsets)
	if !n.r.addRecord(b, c.w.rng.Int32N(simQueues), &message.Record{Topic: []byte("T"), Body: []byte(body), Properties: props}) {
		return
	}
	at := strings.Index(string(b.Records), offsets)
	for i, q := range queues {
		b.Claims = append(b.Claims, q.Claim(0, at+i*(message.LightOffset+1)))
	}
	b.Done = func(b *shard.Batch) {
		if b.Err != nil || b.Msgs[0].Gone {
			return
		}
		for i, name := range names {
			c.lights = append(c.lights, inLight{name, b.Records[b.Claims[i].At:][:message.LightOffset], b.Position(0)})
		}
	}
	n.r.Submit(b)
}

// inLight is what the sender of a message was told of a light queue.
type inLight struct {
	name   string
	offset []byte
	pos    message.Position
}

// check looks for each acknowledged message in its light queues, as long as those were not made again.
func (c *simCommands) check(n *node) error {
	if c == nil {
		return nil
	}
	for _, l := range c.lights {
		off, err := strconv.ParseInt(string(l.offset), 10, 64)
		if err != nil {
			return err
		}
		var e [1]queue.Entry
		n.r.RLock()
		q := n.r.queues.Topic([]byte(l.name)).Queues[0]
		k, err := q.Read(message.QueueOffset(off), e[:])
		stored := q.Stored()
		n.r.RUnlock()
		if errors.Is(err, queue.ErrCold) {
			k, err = stored.Read(message.QueueOffset(off), e[:])
		}
		if err != nil || k != 1 || e[0].Position != l.pos || e[0].Offset != message.QueueOffset(off) {
			return fmt.Errorf("light queue %s has %+v at offset %d, and not the message at %d: %w", l.name, e[0], off, l.pos, err)
		}
	}
	return nil
}
