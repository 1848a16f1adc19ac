package sim

import (
	"fmt"
	"slices"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// Consumers that choose their own offsets, and the check that no consumer is moved without a recorded loss.

// seek is a new consumer that starts at an offset which it knows, like a job that resumes from its checkpoint. Sometimes it commits that offset instead.
func (w *world) seek(q *queue) {
	c, group := &client{w: w, shard: q.shard}, fmt.Sprint("seeker-", w.rng.IntN(8))
	if q.read == 0 || c.connect() != nil {
		return
	}
	defer c.close()
	offset := q.read - 1 - w.rng.IntN(min(q.read, 20))
	if w.oneIn(4) {
		c.commitUnread(q, offset)
		return
	}
	if w.oneIn(2) {
		beat := protocol.HeartbeatData{ClientID: fmt.Sprint("seeker@", w.now()), ConsumerDataSet: []protocol.ConsumerData{{
			GroupName: group, ConsumeType: "CONSUME_ACTIVELY", MessageModel: "CLUSTERING",
		}}}
		if refused(c.call(command(protocol.ReqHeartBeat, protocol.AppendJSON(nil, &beat)))) != nil {
			return
		}
	}
	if got, _ := c.pull(q, group, offset, 0); len(got) > 0 {
		w.Checked["seek"]++
	}
}

// commitUnread commits an offset for a new group that has pulled nothing, as a tool does.
func (c *client) commitUnread(q *queue, offset int) {
	w, group := c.w, fmt.Sprint("tool-", c.w.now().Microseconds())
	if a, err := c.call(q.command(protocol.ReqUpdateConsumerOffset, group, "commitOffset", offset)); refused(a, err) != nil || a.Remark != "" {
		return
	}
	a, err := c.call(q.command(protocol.ReqQueryConsumerOffset, group))
	if refused(a, err) != nil {
		return
	}
	if stored := number(a, "offset"); stored != offset {
		w.moved(q, "the acknowledged commit of %d by %s is stored as %d", offset, group, stored)
	}
}

// checkPosition looks at where the answer to a pull without messages leads its consumer. Only retention may move a consumer forward.
func (w *world) checkPosition(q *queue, group string, from int, a *protocol.Command) {
	removed := a.Remark == "MESSAGE_WAS_REMOVING" // the queue's first offset follows retention a moment later; the audit would find a real gap
	if a.Code == protocol.RespSuccess || removed || field(a, "nextBeginOffset") == "" {
		return
	}
	if next := number(a, "nextBeginOffset"); next < from || next > max(from, number(a, "minOffset")) {
		w.moved(q, "%s asks for offset %d and is sent to %d (%s; the queue begins at %s)", group, from, next, a.Remark, field(a, "minOffset"))
	}
}

// moved is a violation unless the cluster's status reports a loss in the queue's shard. The report may follow the election by a moment.
func (w *world) moved(q *queue, format string, args ...any) {
	if q.moved { // a recorded loss stays in the status, so one verdict holds for the run
		return
	}
	q.moved = true
	text := fmt.Sprintf("%s at %.4f: ", q, w.now().Seconds()) + fmt.Sprintf(format, args...)
	w.judging.Go(func() {
		sleep(serviceLimit)
		var status health.Status
		w.await(patience, func() (err error) {
			if status, err = w.status(w.nodes); err != nil {
				return err
			}
			return unless(status.Leader != "", "the cluster has no leader")
		})
		if slices.ContainsFunc(status.Losses, func(l noderecord.Loss) bool { return l.Shard == q.shard }) {
			w.Effects["consumers moved after a loss"]++
		} else {
			w.violate("position", "%s, but no loss is recorded", text)
		}
	})
}
