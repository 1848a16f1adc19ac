package queues

import (
	"strconv"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/broker/transfer/routed"
	"github.com/metaqio/metaq/internal/gateway"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
	"github.com/metaqio/metaq/message"
)

// newTimer returns the copy that waits for a delayed exchange. Package forwarder routes it when it is due.
func (r *router) newTimer(m *Message, d *graph.Delay) (*routedCopy, error) {
	if limit := r.s.control.Config().MaxTimer.Milliseconds(); d.Millis > limit {
		return nil, refusal.New(refusal.InvalidParameter, "the header %s is %d ms, the limit is %d ms (max-delay)", graph.DelayHeader, d.Millis, limit)
	}
	to := r.timerDestination()
	c := &routedCopy{to: to, delayed: true}
	c.request = sending.Request{Topic: to.topic, MaxReconsume: -1, SysFlag: m.SysFlag, Properties: m.timerProperties(d), Body: m.Body}
	c.request.AllowLargeProperties()
	c.Request, c.Err = &c.request, to.err
	if c.Err != nil {
		return c, nil
	}
	c.Sender = new(r.caller.Identity)
	c.Sender.Protocol = admission.Delay
	// One shard keeps the order of an exchange's messages with equal delays.
	if c.To, c.Err = to.route.Choose(gateway.Queue{ID: -1}, d.Exchange); c.Err == nil && r.s.opts.Router.Leader(c.To.Shard).ID == 0 {
		c.To, c.Err = to.route.Choose(gateway.Queue{ID: -1}, "")
	}
	return c, nil
}

func (r *router) timerDestination() *destination {
	if r.timers == nil {
		t, _ := r.s.control.CatalogTopic(admission.DelayedTopic) // it is older than each delayed exchange
		r.timers = &destination{topic: []byte(admission.DelayedTopic)}
		r.timers.route, r.timers.err = r.s.session.RouteTo(t)
	}
	return r.timers
}

// timerProperties returns the properties with which a message waits. Its delay is negative there, so that no exchange delays it again.
func (m *Message) timerProperties(d *graph.Delay) []byte {
	ms := strconv.FormatInt(d.Millis, 10)
	properties := message.AppendWithout(nil, m.appendProperties(nil), graph.DelayHeader, sending.PropertyWaited)
	for _, p := range [][2]string{{graph.DelayHeader, "-" + ms}, {sending.PropertyWaited, ms}, {message.PropertyTimerDelayMs, ms}} {
		properties = message.AppendProperty(properties, p[0], p[1])
	}
	way := routed.Delayed{Exchange: d.Exchange, FurtherTags: m.unsealedKeys(), SealedTags: m.sealedKeys, FurtherHeaders: m.FurtherHeaders, Priority: m.Priority}
	return way.AppendTo(properties)
}

// IsUnrouted reports whether no queue gets the message now. A delayed exchange may route it later.
func (r Routed) IsUnrouted() bool { return r.IsEmpty() || len(r.copies) > 0 && r.copies[0].delayed }
