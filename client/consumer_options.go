package client

import (
	"context"
	"math"
	"time"

	"github.com/metaqio/metaq/client/internal/origin"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// ConsumerOption configures a [Consumer], a [Puller] or a [Receiver]. An option that does not apply, or that conflicts with another option,
// causes [ErrInvalid].
type ConsumerOption func(*consumerOptions)

type consumerOptions struct {
	subs             []subscription
	ordered          bool
	broadcast        bool
	progressFile     string
	progressServer   bool
	start            startPosition
	workers          int
	attempts         int
	buffer           int
	bufferBytes      int64
	totalBufferBytes int64
	batched          bool // the member has a BatchHandler
	batch            int
	batchWait        time.Duration
	span             int64
	balance          Balance
	byServer         bool
	commitInterval   time.Duration
	manualCommit     bool
	reuseMemory      bool
	stuckAfter       time.Duration
	grace            time.Duration
	invisible        time.Duration
	renew            time.Duration
	givenNames       []string // names of the options that the caller gave, recorded by namedOption
	errs             []error
}

type subscription struct{ topic, expression, kind string }

// Subscribe subscribes to a topic. tags is "" or "*" for all messages, or a list of tags such as "paid || cancelled".
func Subscribe(topic, tags string) ConsumerOption {
	return func(o *consumerOptions) { o.subs = append(o.subs, subscription{topic, tags, protocol.ExpressionTag}) }
}

// SubscribeSQL subscribes to the messages of a topic whose properties satisfy a SQL92 condition, such as "region = 'eu' AND price > 10".
// Apache RocketMQ needs the setting enablePropertyFilter.
func SubscribeSQL(topic, condition string) ConsumerOption {
	return func(o *consumerOptions) { o.subs = append(o.subs, subscription{topic, condition, "SQL92"}) }
}

// Ordered consumes each queue in order, with one handler at a time in the whole group. A [Receiver] gets more messages from a queue only
// after it has acknowledged the earlier ones.
func Ordered() ConsumerOption {
	return namedOption("Ordered", func(o *consumerOptions) { o.ordered = true })
}

// Broadcast delivers every message to every member of the group. If the group has the attribute broadcast.retry=member, a failed message is
// retried by this member only; otherwise it is dropped. By default, a member that has no stored offsets (see [ProgressFile] and
// [ProgressOnServer]) starts with new messages, as with [FromLast].
func Broadcast() ConsumerOption {
	return namedOption("Broadcast", func(o *consumerOptions) { o.broadcast = true })
}

// ProgressFile stores the offsets of a broadcast member in a file, which is replaced atomically. Each member needs its own file.
func ProgressFile(path string) ConsumerOption {
	return namedOption("ProgressFile", func(o *consumerOptions) {
		if path == "" {
			o.errs = append(o.errs, invalidErrorf("ProgressFile: the path is empty"))
		}
		o.progressFile = path
	})
}

// ProgressOnServer stores the offsets of a broadcast member on the server, under the client's ID; use [WithName] to keep that ID stable.
// The group needs the attribute broadcast.progress=server, which only MetaQ supports. Without it, creating the consumer fails with
// [ErrInvalid]. If the missing attribute is detected only later, the consumer reads nothing from that broker, and Ready returns the reason.
func ProgressOnServer() ConsumerOption {
	return namedOption("ProgressOnServer", func(o *consumerOptions) { o.progressServer = true })
}

// startPosition is the configured start position of a consumer: see FromFirst, FromLast, FromTime and FromOwn.
type startPosition struct {
	at   origin.From
	time time.Time
	own  func(ctx context.Context, q Queue) (offset int64, known bool, err error)
}

// FromFirst makes a new group start at the oldest stored message.
func FromFirst() ConsumerOption {
	return namedOption("FromFirst", func(o *consumerOptions) { o.start.at = origin.First })
}

// FromLast makes a new group start with the messages sent after the consumer was created, also in topics and queues that appear later.
// Creating the consumer asks the brokers for the end offsets of the queues, and waits at most as long as [WithTimeout] allows. If that
// request fails, the group starts with the messages that the broker stored after the consumer's creation time, so clock differences matter.
func FromLast() ConsumerOption {
	return namedOption("FromLast", func(o *consumerOptions) { o.start.at = origin.Last })
}

// FromTime makes a new group start with the messages stored at or after t.
func FromTime(t time.Time) ConsumerOption {
	return namedOption("FromTime", func(o *consumerOptions) { o.start.at, o.start.time = origin.Time, t })
}

// FromOwn lets the application supply its own start offsets: progress is called whenever a queue is assigned to this member. Use FromOwn if
// the application stores the group's offsets itself, for example in its database. If progress returns known = false, the queue starts as it
// would without this option.
func FromOwn(progress func(ctx context.Context, q Queue) (offset int64, known bool, err error)) ConsumerOption {
	return namedOption("FromOwn", func(o *consumerOptions) {
		if progress == nil {
			o.errs = append(o.errs, invalidErrorf("FromOwn: the function is nil"))
		}
		o.start.own = progress
	})
}

// Workers sets the maximum number of concurrent handler calls. Default: 20.
func Workers(n int) ConsumerOption {
	return namedOption("Workers", func(o *consumerOptions) { o.workers = requirePositive(&o.errs, "Workers", n) })
}

// MaxAttempts sets how many times a message is handled, including the first time, before it becomes a dead letter. Default: the server's
// setting for the group (17), or unlimited with [Ordered].
func MaxAttempts(n int) ConsumerOption {
	return namedOption("MaxAttempts", func(o *consumerOptions) { o.attempts = requirePositive(&o.errs, "MaxAttempts", min(n, math.MaxInt32)) })
}

// Buffer limits prefetching for each queue by the number of messages, by their bytes, and by the span, which is the distance in offsets
// from the oldest unfinished message to the newest fetched one. Defaults: 4,096 messages, 16 MiB, and a span of 8,192. The span is also the
// most that can be redelivered after a crash.
//
// A [Receiver] does not prefetch. For a Receiver, the argument messages limits the received messages that are neither acknowledged nor
// postponed yet.
func Buffer(messages int, bytes int64, span int64) ConsumerOption {
	return func(o *consumerOptions) {
		o.buffer = requirePositive(&o.errs, "Buffer", messages)
		requirePositive(&o.errs, "Buffer", min(bytes, span))
		o.bufferBytes, o.span = bytes, span
	}
}

// BufferTotal limits the bytes that a [Consumer] or [Puller] prefetches for all its queues together. Messages count with their size as
// stored on the broker. Default: 256 MiB. Each queue gets an equal share of the limit, but can still fetch one message that exceeds its
// share. When more queues are assigned, the existing buffers shrink to their new shares as they are consumed.
func BufferTotal(bytes int64) ConsumerOption {
	return namedOption("BufferTotal", func(o *consumerOptions) { o.totalBufferBytes = requirePositive(&o.errs, "BufferTotal", bytes) })
}

// BatchSize sets the maximum number of messages that a [BatchHandler] gets, and how long a smaller batch waits to fill up. Default: 32
// messages, no wait.
func BatchSize(messages int, wait time.Duration) ConsumerOption {
	return namedOption("BatchSize", func(o *consumerOptions) {
		if wait < 0 {
			o.errs = append(o.errs, invalidErrorf("BatchSize: %v is less than 0", wait))
		}
		o.batch, o.batchWait = requirePositive(&o.errs, "BatchSize", messages), wait
	})
}

// BalanceBy sets how queues are divided among the members of the group. All members must use the same strategy. Default: [Average].
func BalanceBy(b Balance) ConsumerOption {
	return namedOption("BalanceBy", func(o *consumerOptions) {
		if b == nil {
			o.errs = append(o.errs, invalidErrorf("BalanceBy: the rule is nil"))
		}
		o.balance = b
	})
}

// BalanceByServer lets the servers assign the queues to the members.
func BalanceByServer() ConsumerOption {
	return namedOption("BalanceByServer", func(o *consumerOptions) { o.byServer = true })
}

// CommitEvery sets how often offsets are committed. Default: 5 s. Close also commits.
func CommitEvery(d time.Duration) ConsumerOption {
	return namedOption("CommitEvery", func(o *consumerOptions) { o.commitInterval = requirePositive(&o.errs, "CommitEvery", d) })
}

// ManualCommit makes a [Puller] commit only when [Puller.Commit] is called.
func ManualCommit() ConsumerOption {
	return namedOption("ManualCommit", func(o *consumerOptions) { o.manualCommit = true })
}

// ReuseMemory lets a [Puller] reuse the memory of the messages from [Puller.Poll], including their bodies, once they count as consumed.
// That happens at the next Poll, Commit or Close, or with [ManualCommit] only at Commit. The caller must copy anything that it needs for
// longer, and call these methods from one goroutine. This saves most of the garbage collection work.
func ReuseMemory() ConsumerOption {
	return namedOption("ReuseMemory", func(o *consumerOptions) { o.reuseMemory = true })
}

// StuckAfter sets how long a handler may run before one warning with the message ID is logged. The handler is not interrupted. Default: 15
// minutes.
func StuckAfter(d time.Duration) ConsumerOption {
	return namedOption("StuckAfter", func(o *consumerOptions) { o.stuckAfter = requirePositive(&o.errs, "StuckAfter", d) })
}

// Grace sets the grace period: how long running handlers may continue after Close or after their queue is reassigned. Then their contexts
// are canceled, and their messages are redelivered. Default: 30 s.
func Grace(d time.Duration) ConsumerOption {
	return namedOption("Grace", func(o *consumerOptions) {
		if d < 0 {
			o.errs = append(o.errs, invalidErrorf("Grace: %v is less than 0", d))
		}
		o.grace = d
	})
}

// Invisible sets the invisibility time (visibility timeout): how long a message that a [Receiver] has received is hidden from the rest of
// the group. The time must be enough to process all messages that are received together. Default: 30 s.
func Invisible(d time.Duration) ConsumerOption {
	return namedOption("Invisible", func(o *consumerOptions) {
		if d < time.Millisecond {
			o.errs = append(o.errs, invalidErrorf("Invisible: %v is less than a millisecond", d))
		}
		o.invisible = d
	})
}

// Renew makes a [Receiver] extend a message's [Invisible] time in the background while the application works on the message. Renewal stops
// when the duration limit has passed since the message was received, so that the message is redelivered if the application hangs.
func Renew(limit time.Duration) ConsumerOption {
	return namedOption("Renew", func(o *consumerOptions) { o.renew = requirePositive(&o.errs, "Renew", limit) })
}

func newConsumerOptions(opts []ConsumerOption) consumerOptions {
	o := consumerOptions{
		workers: 20, buffer: 4096, bufferBytes: 16 << 20, totalBufferBytes: 256 << 20, span: 8192, batch: 32, balance: Average, commitInterval: 5 * time.Second,
		stuckAfter: 15 * time.Minute, grace: 30 * time.Second, invisible: 30 * time.Second,
	}
	for _, set := range opts {
		set(&o)
	}
	return o
}

// messageModel returns RocketMQ's message model for the options: broadcasting or clustering.
func (o *consumerOptions) messageModel() protocol.MessageModel {
	if o.broadcast {
		return protocol.Broadcasting
	}
	return protocol.Clustering
}
