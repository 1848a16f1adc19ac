package client

import (
	"context"
	"math"
	"time"

	"github.com/metaqio/metaq/client/internal/origin"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// ConsumerOption is a setting of a [Consumer], a [Puller] or a [Receiver]. One that means nothing to it, or contradicts another one, is
// [ErrInvalid].
type ConsumerOption func(*consumerOptions)

type consumerOptions struct {
	subs           []subscription
	ordered        bool
	broadcast      bool
	progressFile   string
	progressServer bool
	start          start
	workers        int
	attempts       int
	buffer         int
	bufferBytes    int64
	total          int64
	batched        bool // the member has a BatchHandler
	batch          int
	batchWait      time.Duration
	span           int64
	balance        Balance
	byServer       bool
	commit         time.Duration
	manual         bool
	reuses         bool
	stuck          time.Duration
	grace          time.Duration
	invisible      time.Duration
	renew          time.Duration
	given          []string // the names of options that do not go with everything
	errs           []error
}

type subscription struct{ topic, expression, kind string }

// Subscribe subscribes a topic: all of it with "" or "*", or certain tags, such as "paid || cancelled".
func Subscribe(topic, tags string) ConsumerOption {
	return func(o *consumerOptions) { o.subs = append(o.subs, subscription{topic, tags, protocol.ExpressionTag}) }
}

// SubscribeSQL subscribes the messages of a topic whose properties meet a SQL92 condition, such as "region = 'eu' AND price > 10". Apache
// RocketMQ has to be told to allow it (enablePropertyFilter).
func SubscribeSQL(topic, condition string) ConsumerOption {
	return func(o *consumerOptions) { o.subs = append(o.subs, subscription{topic, condition, "SQL92"}) }
}

// Ordered has each queue consumed by one handler at a time, in order, in the whole group. A [Receiver] gets more of a queue when it has acknowledged
// what it got before.
func Ordered() ConsumerOption {
	return named("Ordered", func(o *consumerOptions) { o.ordered = true })
}

// Broadcast has every member of the group get every message. A message that fails is tried again, by this member only, if the group has the
// attribute broadcast.retry=member; otherwise it is dropped. Without progress in a [ProgressFile] or
// [ProgressOnServer] a member begins as with [FromLast], unless it is told otherwise.
func Broadcast() ConsumerOption {
	return named("Broadcast", func(o *consumerOptions) { o.broadcast = true })
}

// ProgressFile keeps the progress of a broadcast member in a file of its own, which is replaced as a whole.
func ProgressFile(path string) ConsumerOption {
	return named("ProgressFile", func(o *consumerOptions) {
		if path == "" {
			o.errs = append(o.errs, invalid("ProgressFile: the path is empty"))
		}
		o.progressFile = path
	})
}

// ProgressOnServer keeps the progress of a broadcast member on the server, under the client's id, which [WithName] makes lasting. The group
// needs the attribute broadcast.progress=server, which only our servers know. Without it the consumer is refused ([ErrInvalid]); if that is
// found out only later, it reads nothing of that broker, and Ready tells why.
func ProgressOnServer() ConsumerOption {
	return named("ProgressOnServer", func(o *consumerOptions) { o.progressServer = true })
}

// start is where a group begins that has not consumed yet.
type start struct {
	at   origin.From
	time time.Time
	own  func(ctx context.Context, q Queue) (offset int64, known bool, err error)
}

// FromFirst has a new group begin with the oldest message that there is.
func FromFirst() ConsumerOption {
	return named("FromFirst", func(o *consumerOptions) { o.start.at = origin.First })
}

// FromLast has a new group begin with what is sent after the consumer was made, also to topics and queues that appear later. The call that makes it asks
// where the queues end, for as long as [WithTimeout] says at most. Where that fails, the time of the call is compared with the broker's clock.
func FromLast() ConsumerOption {
	return named("FromLast", func(o *consumerOptions) { o.start.at = origin.Last })
}

// FromTime has a new group begin with what was stored at a time or later.
func FromTime(t time.Time) ConsumerOption {
	return named("FromTime", func(o *consumerOptions) { o.start.at, o.start.time = origin.Time, t })
}

// FromOwn has each queue begin where a function says, whenever it becomes ours: for those who keep the group's progress themselves, say in their
// database with what they made of the messages. If it does not know the queue, the queue begins as without it.
func FromOwn(progress func(ctx context.Context, q Queue) (offset int64, known bool, err error)) ConsumerOption {
	return named("FromOwn", func(o *consumerOptions) {
		if progress == nil {
			o.errs = append(o.errs, invalid("FromOwn: the function is nil"))
		}
		o.start.own = progress
	})
}

// Workers is how many handlers run at the same time at most: default 20.
func Workers(n int) ConsumerOption {
	return named("Workers", func(o *consumerOptions) { o.workers = positive(&o.errs, "Workers", n) })
}

// MaxAttempts is how often a message is handled before it is a dead letter, the first time included. Default: what the server says for the
// group (17 times), and without end if Ordered.
func MaxAttempts(n int) ConsumerOption {
	return named("MaxAttempts", func(o *consumerOptions) { o.attempts = positive(&o.errs, "MaxAttempts", min(n, math.MaxInt32)) })
}

// Buffer bounds what is fetched ahead for each queue: default 4,096 messages, 16 MiB, and 8,192 offsets from the oldest message that is not done
// to the newest, which is how many may come again after a crash. A [Receiver] fetches nothing ahead: the first number is how many messages the
// application may have that are neither acknowledged nor put off.
func Buffer(messages int, bytes int64, span int64) ConsumerOption {
	return func(o *consumerOptions) {
		o.buffer = positive(&o.errs, "Buffer", messages)
		positive(&o.errs, "Buffer", min(bytes, span))
		o.bufferBytes, o.span = bytes, span
	}
}

// BufferTotal bounds what a [Consumer] or [Puller] fetches ahead for all its queues together, in bytes as they are stored: default 256 MiB. Each queue has
// an equal part, and gets a message that is larger all the same. When more queues become ours, the others shrink to their new parts as they are consumed.
func BufferTotal(bytes int64) ConsumerOption {
	return named("BufferTotal", func(o *consumerOptions) { o.total = positive(&o.errs, "BufferTotal", bytes) })
}

// BatchSize is how many messages a [BatchHandler] gets at most, and how long fewer wait for more: default 32, and not at all.
func BatchSize(messages int, wait time.Duration) ConsumerOption {
	return named("BatchSize", func(o *consumerOptions) {
		if wait < 0 {
			o.errs = append(o.errs, invalid("BatchSize: %v is less than 0", wait))
		}
		o.batch, o.batchWait = positive(&o.errs, "BatchSize", messages), wait
	})
}

// BalanceBy sets how the queues are shared among the members of the group: all must have the same. Default: [Average].
func BalanceBy(b Balance) ConsumerOption {
	return named("BalanceBy", func(o *consumerOptions) {
		if b == nil {
			o.errs = append(o.errs, invalid("BalanceBy: the rule is nil"))
		}
		o.balance = b
	})
}

// BalanceByServer has the servers say who gets which queues.
func BalanceByServer() ConsumerOption {
	return named("BalanceByServer", func(o *consumerOptions) { o.byServer = true })
}

// CommitEvery is how often the server hears what was consumed: default 5 s. It is also told on Close.
func CommitEvery(d time.Duration) ConsumerOption {
	return named("CommitEvery", func(o *consumerOptions) { o.commit = positive(&o.errs, "CommitEvery", d) })
}

// ManualCommit has a [Puller] commit only when [Puller.Commit] is called.
func ManualCommit() ConsumerOption {
	return named("ManualCommit", func(o *consumerOptions) { o.manual = true })
}

// ReuseMemory lets a [Puller] reuse the memory of what [Puller.Poll] has given, bodies included, as soon as that counts as done: with the next Poll,
// Commit or Close, and with [ManualCommit] only with Commit. The caller copies what it keeps for longer, and calls these from one goroutine.
// That saves most of the work of the garbage collector.
func ReuseMemory() ConsumerOption {
	return named("ReuseMemory", func(o *consumerOptions) { o.reuses = true })
}

// StuckAfter is how long a handler may run before that is logged, once, with the message's id: default 15 min. It is not interrupted.
func StuckAfter(d time.Duration) ConsumerOption {
	return named("StuckAfter", func(o *consumerOptions) { o.stuck = positive(&o.errs, "StuckAfter", d) })
}

// Grace is how long Close, and the loss of a queue, wait for handlers that run: default 30 s. After that their contexts end, and what they had in
// hand comes again.
func Grace(d time.Duration) ConsumerOption {
	return named("Grace", func(o *consumerOptions) {
		if d < 0 {
			o.errs = append(o.errs, invalid("Grace: %v is less than 0", d))
		}
		o.grace = d
	})
}

// Invisible is how long nobody else of the group gets a message that a [Receiver] has: default 30 s. It has to be enough for all messages that are
// received together.
func Invisible(d time.Duration) ConsumerOption {
	return named("Invisible", func(o *consumerOptions) {
		if d < time.Millisecond {
			o.errs = append(o.errs, invalid("Invisible: %v is less than a millisecond", d))
		}
		o.invisible = d
	})
}

// Renew has a [Receiver] prolong that time in the background while the application works on a message, until limit after it was received: then it
// comes again, for whoever works on it may hang.
func Renew(limit time.Duration) ConsumerOption {
	return named("Renew", func(o *consumerOptions) { o.renew = positive(&o.errs, "Renew", limit) })
}

func newConsumerOptions(opts []ConsumerOption) consumerOptions {
	o := consumerOptions{
		workers: 20, buffer: 4096, bufferBytes: 16 << 20, total: 256 << 20, span: 8192, batch: 32, balance: Average, commit: 5 * time.Second,
		stuck: 15 * time.Minute, grace: 30 * time.Second, invisible: 30 * time.Second,
	}
	for _, set := range opts {
		set(&o)
	}
	return o
}

// model is how RocketMQ calls it.
func (o *consumerOptions) model() protocol.MessageModel {
	if o.broadcast {
		return protocol.Broadcasting
	}
	return protocol.Clustering
}
