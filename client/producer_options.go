package client

import (
	"context"
	"time"

	"github.com/metaqio/metaq/message"
)

// ProducerOption is a setting of a [Producer].
type ProducerOption func(*producerOptions)

type producerOptions struct {
	group       string
	retries     int
	limit       time.Duration
	pick        Picker
	fastest     bool
	compression Compression
	compressAt  int
	maxBytes    int64
	maxMessages int64
	fail        bool
	large       bool
	apartAt     int // bodies of so many bytes are kept apart, or 0 for what the servers do not take
	linger      time.Duration
	batchBytes  int
	check       func(ctx context.Context, half *Delivery) Decision
	errs        []error
}

// ProducerGroup names the producer's group: default "metaq-producer". Servers ask all members of a group what became of a transaction, so
// those who send transactions need a name of their own.
func ProducerGroup(name string) ProducerOption { return func(o *producerOptions) { o.group = name } }

// Retries is how often a message is sent again, elsewhere if possible: default 2. It never takes longer than the context allows.
//
// Attempts that reach no server do not count: a send waits for servers that have gone away, as long as its context or [SendLimit] allows. It does not
// with Retries(0), nor when the client has never reached any.
func Retries(n int) ProducerOption {
	return func(o *producerOptions) {
		if n < 0 {
			o.errs = append(o.errs, invalid("Retries: %d is less than 0", n))
		}
		o.retries = n
	}
}

// SendLimit bounds sends whose context has no deadline, with all retries: default 30 s, which outlasts the restart of a broker.
func SendLimit(d time.Duration) ProducerOption {
	return func(o *producerOptions) { o.limit = positive(&o.errs, "SendLimit", d) }
}

// Picker chooses one of the queues of a topic for a message: it gives an index of queues, which are sorted and not empty.
type Picker func(m *Message, queues []Queue) int

// Pick has a function choose the queue. A message stays at its queue when it is sent again. Default: messages with an [Message.OrderKey] go by
// its hash, as Java's clients have it, the others in turn: one by one, or a merged batch at a time.
func Pick(pick Picker) ProducerOption { return func(o *producerOptions) { o.pick = pick } }

// PickFastest sends to the broker that answered fastest of late, and only now and then to the others, to see how they do.
func PickFastest() ProducerOption { return func(o *producerOptions) { o.fastest = true } }

// Compress sets how bodies are compressed, from how many bytes on: default [ZLIB] from 4 KiB. Clients before RocketMQ 5 know ZLIB only.
func Compress(with Compression, from int) ProducerOption {
	return func(o *producerOptions) {
		if with < NoCompression || with > ZSTD {
			o.errs = append(o.errs, invalid("Compress: compression %d does not exist", with))
		}
		if from < 0 {
			o.errs = append(o.errs, invalid("Compress: %d bytes are less than 0", from))
		}
		o.compression, o.compressAt = with, from
	}
}

// LargeBodies has messages sent whose bodies are larger than the servers take, or than from bytes, if that is more than 0: the body is kept apart,
// in pieces in the topic [TopicBodies], or where [WithBodyStore] says, and consumers of this package get the message as a whole. Others see
// where the body is. Sends of such messages wait until the body is stored. Servers must keep bodies as long as anybody wants the message: mind
// long delays.
func LargeBodies(from int) ProducerOption {
	return func(o *producerOptions) {
		if from < 0 {
			o.errs = append(o.errs, invalid("LargeBodies: %d is less than 0", from))
		}
		o.large, o.apartAt = true, from
	}
}

// MaxInFlight bounds what is under way: default 64 MiB and 16,384 messages. Sends wait for room.
func MaxInFlight(bytes int64, messages int) ProducerOption {
	return func(o *producerOptions) {
		if bytes <= 0 || messages <= 0 {
			o.errs = append(o.errs, invalid("MaxInFlight: %d bytes and %d messages leave no room for any", bytes, messages))
		}
		o.maxBytes, o.maxMessages = bytes, int64(messages)
	}
}

// FailWhenFull has sends fail with [ErrFull] when there is no room, instead of waiting.
func FailWhenFull() ProducerOption { return func(o *producerOptions) { o.fail = true } }

// Linger has messages to the same topic travel together: they wait for each other so long at most, and until there are so many bytes. It
// makes sends faster, each a little later; with MetaQ, a busy producer merges asynchronous sends without it. Delayed messages and transactions are not concerned.
func Linger(d time.Duration, bytes int) ProducerOption {
	return func(o *producerOptions) {
		if d <= 0 || bytes <= 0 {
			o.errs = append(o.errs, invalid("Linger: %v and %d bytes have to be more than 0", d, bytes))
		}
		o.linger, o.batchBytes = d, bytes
	}
}

// CheckTransactions answers servers that ask what became of a transaction: its producer has died, or did not decide. half is the message. It is not
// called for transactions whose local part this producer still runs.
func CheckTransactions(check func(ctx context.Context, half *Delivery) Decision) ProducerOption {
	return func(o *producerOptions) { o.check = check }
}

func newProducerOptions(opts []ProducerOption) producerOptions {
	o := producerOptions{
		group: "metaq-producer", retries: 2, limit: 30 * time.Second, compression: ZLIB, compressAt: 4 << 10, maxBytes: 64 << 20, maxMessages: 16 << 10,
	}
	for _, set := range opts {
		set(&o)
	}
	if o.pick != nil && o.fastest {
		o.errs = append(o.errs, invalid("Pick and PickFastest: only one can choose the queue"))
	}
	return o
}

// Compression is a way to compress bodies.
type Compression int

// The ways there are. Consumers unpack all of them by themselves.
const (
	NoCompression Compression = iota
	ZLIB                      // what every client knows
	LZ4                       // fastest
	ZSTD                      // smallest
)

// compressions are the flags by which a record names them.
var compressions = map[Compression]int32{
	ZLIB: message.FlagCompressed | message.FlagCompressionZLIB, LZ4: message.FlagCompressed | message.FlagCompressionLZ4,
	ZSTD: message.FlagCompressed | message.FlagCompressionZSTD,
}
