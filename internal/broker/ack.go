package broker

import (
	"cmp"
	"iter"

	"github.com/metaqio/metaq/internal/broker/delivery/popping"
)

// Ack acknowledges messages that a group has received, and answers when the acknowledgement is stored. A repeated Ack succeeds. A receipt
// that is expired, forged or another group's is refused as BadReceipt.
func (l *Loop) Ack(c *Caller, r *popping.Receipt, to Reply) {
	first := len(l.cur.receipts)
	l.awaitAcks(to, first, l.ack(c, r))
}

// AckAll acknowledges many receipts with one answer, which is the first refusal if there is any. The valid receipts are acknowledged in any
// case.
func (l *Loop) AckAll(c *Caller, all iter.Seq[popping.Receipt], to Reply) {
	first := len(l.cur.receipts)
	var problem error
	for r := range all {
		problem = cmp.Or(problem, l.ack(c, &r))
	}
	l.awaitAcks(to, first, problem)
}

func (l *Loop) ack(c *Caller, r *popping.Receipt) error {
	if err := l.admitConsume(c, r.Group, r.Topic); err != nil {
		return err
	}
	a, put, err := l.pass.pop.Ack(r)
	if put {
		l.cur.receipts = append(l.cur.receipts, a)
	}
	return err
}

// ChangeInvisible schedules the redelivery of a received message for ms milliseconds from now. The old receipt stays valid beside the new
// one.
func (l *Loop) ChangeInvisible(c *Caller, r *popping.Receipt, ms int64, to Reply) {
	if err := l.admitConsume(c, r.Group, r.Topic); err != nil {
		l.b.finish(to, err)
		return
	}
	a, err := l.pass.pop.Hide(r, ms)
	l.awaitChange(to, a, err)
}

// awaitChange answers ChangeInvisible when the change is stored.
func (l *Loop) awaitChange(to Reply, a popping.Acked, err error) {
	first := len(l.cur.receipts)
	if err == nil {
		l.cur.receipts = append(l.cur.receipts, a)
	}
	l.awaitAcks(to, first, err)
}

// awaitAcks answers a request when the receipts of the pending batch, from index first on, are stored.
func (l *Loop) awaitAcks(to Reply, first int, err error) {
	if f := l.cur; err == nil && !to.OneWay && first < len(f.receipts) {
		f.acks = append(f.acks, pendingAcks{to, first, len(f.receipts)})
		return
	}
	l.b.finish(to, err)
}

func (b *Broker) answerAcks(to Reply, receipts []popping.Acked, err error) {
	for i := 0; i < len(receipts) && err == nil; i++ {
		err = receipts[i].Err()
	}
	if a := &receipts[0]; err == nil && a.Hidden {
		to.Conn.Renewed(to, a.Renewed, a.Invisible)
		return
	}
	b.finish(to, err)
}
