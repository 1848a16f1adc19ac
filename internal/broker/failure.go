package broker

import (
	"cmp"
	"context"
	"time"

	"github.com/metaqio/metaq/internal/base/failure"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
)

// report serves a send that carries a consumer's failure report. It stores no message.
func (l *Loop) report(c *Caller, group string, r *sending.Request, to Reply) {
	err := l.Admit(c, admission.Consume, admission.Group.Named(group))
	if err == nil {
		err = l.b.retries.Report(group, r.Properties)
	}
	switch {
	case err != nil:
		l.refuseSend(to, err)
	case !to.OneWay:
		to.Conn.Sent(to, &sending.Sent{Offset: -1})
	}
}

// Fail is the non-blocking form of [Broker.Fail]. It answers as ChangeInvisible does.
func (l *Loop) Fail(c *Caller, r popping.Receipt, ms int64, report failure.Report, to Reply) {
	if err := l.admitConsume(c, r.Group, r.Topic); err != nil {
		l.b.finish(to, err)
		return
	}
	r = r.Clone()
	l.Go(to, func(ctx context.Context, to Reply) error {
		renewed, err := l.b.Fail(ctx, c, r, time.Duration(min(max(ms, -1), maxRetryMillis))*time.Millisecond, "", report)
		if err == nil && !to.OneWay {
			to.Conn.Renewed(to, renewed.Time, renewed.Invisible)
		} else {
			l.b.finish(to, err)
		}
		return nil
	})
}

// Fail is like ChangeInvisible, for a message whose processing may have failed: the caller has a failure report, or one is pending for the
// message's ID. The report's delay replaces d. After a reported last attempt, the message becomes a dead letter at once.
func (b *Broker) Fail(ctx context.Context, c *Caller, r popping.Receipt, d time.Duration, id string, report failure.Report) (popping.Receipt, error) {
	if report == (failure.Report{}) && id == "" {
		return b.ChangeInvisible(ctx, c, r, d)
	}
	if err := b.admitReceipts(c, r); err != nil {
		return popping.Receipt{}, err
	}
	if report = cmp.Or(report, b.retries.Pending(string(r.Group), id)); report == (failure.Report{}) {
		return b.ChangeInvisible(ctx, c, r, d)
	}
	if report.After == 0 {
		report.After = d.Milliseconds()
	}
	last, err := b.popping.Failed(ctx, r, report)
	switch {
	case err != nil:
		return popping.Receipt{}, err
	case report.After < 0 && (!r.Order || r.Lite != ""): // other ordered pops have no dead letters
		return r, b.DeadLetter(ctx, c, r)
	case last:
		d = 0
	case report.After > 0:
		d = time.Duration(min(report.After, maxRetryMillis)) * time.Millisecond
	}
	return b.ChangeInvisible(ctx, c, r, d)
}

// maxRetryMillis keeps a duration from overflowing. ChangeInvisible has the real limit.
const maxRetryMillis = 1 << 42
