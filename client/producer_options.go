package client

import (
	"context"
	"time"

	"github.com/metaqio/metaq/message"
)

// ProducerOption configures a [Producer].
type ProducerOption func(*producerOptions)

// producerOptions contains the settings of a Producer. errs collects the errors of invalid options.
type producerOptions struct {
	group                 string
	retries               int
	sendLimit             time.Duration
	pick                  Picker
	fastest               bool
	compression           Compression
	compressThreshold     int
	maxBytes              int64
	maxMessages           int64
	failWhenFull          bool
	largeBodies           bool
	externalBodyThreshold int // body size in bytes from which bodies are stored separately; if 0, the servers' size limit applies
	linger                time.Duration
	batchBytes            int
	check                 func(ctx context.Context, half *Delivery) Decision
	errs                  []error
}

// ProducerGroup sets the producer's group. Default: "metaq-producer". Servers may ask any member of a group for the outcome of a
// transaction, so an application that sends transactions needs its own group name.
func ProducerGroup(name string) ProducerOption { return func(o *producerOptions) { o.group = name } }

// Retries sets how many times a failed send is retried, on another broker if possible, within the context's deadline. Default: 2.
//
// Attempts that reach no server do not count: a send waits for unreachable servers as long as its context or [SendLimit] allows. It does
// not wait with Retries(0), or if the client has never reached a server.
func Retries(n int) ProducerOption {
	return func(o *producerOptions) {
		if n < 0 {
			o.errs = append(o.errs, invalidErrorf("Retries: %d is less than 0", n))
		}
		o.retries = n
	}
}

// SendLimit sets the time limit, including retries, of a send whose context has no deadline. Default: 30 s, which outlasts a broker
// restart.
func SendLimit(d time.Duration) ProducerOption {
	return func(o *producerOptions) { o.sendLimit = requirePositive(&o.errs, "SendLimit", d) }
}

// Picker chooses the queue for a message. It returns an index into queues, which is sorted and not empty.
type Picker func(m *Message, queues []Queue) int

// Pick sets the function that chooses the queue for each message. A retry uses the same queue. By default, a message with a
// [Message.OrderKey] is routed by the key's hash, as in the Java client. Other messages are distributed round-robin; messages that the
// producer combines into one batch go to the same queue.
func Pick(pick Picker) ProducerOption { return func(o *producerOptions) { o.pick = pick } }

// PickFastest prefers the broker with the lowest recent latency, and occasionally sends to the others to measure theirs.
func PickFastest() ProducerOption { return func(o *producerOptions) { o.fastest = true } }

// Compress sets the compression algorithm and the minimum body size, in bytes, to compress. Default: [ZLIB] from 4 KiB. Clients before
// RocketMQ 5 can read only ZLIB.
func Compress(with Compression, from int) ProducerOption {
	return func(o *producerOptions) {
		if with < NoCompression || with > ZSTD {
			o.errs = append(o.errs, invalidErrorf("Compress: compression %d does not exist", with))
		}
		if from < 0 {
			o.errs = append(o.errs, invalidErrorf("Compress: %d bytes are less than 0", from))
		}
		o.compression, o.compressThreshold = with, from
	}
}

// LargeBodies allows bodies that exceed the servers' size limit. Such a body is stored separately, in pieces in the topic [TopicBodies] or
// in the store from [WithBodyStore]. If from is positive, every body of at least from bytes is stored separately too. The send waits until
// the body is stored.
//
// Consumers of this package get the whole message; other clients get only a reference to the body. Bodies must be retained as long as their
// messages may be consumed, so take long delays into account.
func LargeBodies(from int) ProducerOption {
	return func(o *producerOptions) {
		if from < 0 {
			o.errs = append(o.errs, invalidErrorf("LargeBodies: %d is less than 0", from))
		}
		o.largeBodies, o.externalBodyThreshold = true, from
	}
}

// MaxInFlight limits the bytes and messages of unfinished sends. At the limit, further sends wait. Default: 64 MiB and 16,384 messages.
func MaxInFlight(bytes int64, messages int) ProducerOption {
	return func(o *producerOptions) {
		if bytes <= 0 || messages <= 0 {
			o.errs = append(o.errs, invalidErrorf("MaxInFlight: %d bytes and %d messages leave no room for any", bytes, messages))
		}
		o.maxBytes, o.maxMessages = bytes, int64(messages)
	}
}

// FailWhenFull makes sends fail with [ErrFull] at the [MaxInFlight] limit, instead of waiting.
func FailWhenFull() ProducerOption { return func(o *producerOptions) { o.failWhenFull = true } }

// Linger batches messages to the same topic. A batch is sent after d, or as soon as it reaches the given size in bytes. This raises
// throughput and adds latency. With MetaQ, a busy producer merges asynchronous sends even without this option. Delayed and transactional
// messages are not batched.
func Linger(d time.Duration, bytes int) ProducerOption {
	return func(o *producerOptions) {
		if d <= 0 || bytes <= 0 {
			o.errs = append(o.errs, invalidErrorf("Linger: %v and %d bytes have to be more than 0", d, bytes))
		}
		o.linger, o.batchBytes = d, bytes
	}
}

// CheckTransactions sets the function that answers when a server asks for the outcome of a transaction whose producer died or did not
// decide. half is the transaction's half message, which consumers cannot see yet. check is not called while this producer still runs the
// local transaction.
func CheckTransactions(check func(ctx context.Context, half *Delivery) Decision) ProducerOption {
	return func(o *producerOptions) { o.check = check }
}

func newProducerOptions(opts []ProducerOption) producerOptions {
	o := producerOptions{
		group: "metaq-producer", retries: 2, sendLimit: 30 * time.Second, compression: ZLIB, compressThreshold: 4 << 10, maxBytes: 64 << 20, maxMessages: 16 << 10,
	}
	for _, set := range opts {
		set(&o)
	}
	if o.pick != nil && o.fastest {
		o.errs = append(o.errs, invalidErrorf("Pick and PickFastest: only one can choose the queue"))
	}
	return o
}

// Compression is a compression algorithm for message bodies.
type Compression int

// The compression algorithms. Consumers decompress all of them automatically.
const (
	NoCompression Compression = iota
	ZLIB                      // supported by every RocketMQ client
	LZ4                       // the fastest of the algorithms
	ZSTD                      // gives the smallest bodies
)

// compressionSysFlags maps each compression algorithm to the bits that identify it in a message's system flags.
var compressionSysFlags = map[Compression]int32{
	ZLIB: message.FlagCompressed | message.FlagCompressionZLIB, LZ4: message.FlagCompressed | message.FlagCompressionLZ4,
	ZSTD: message.FlagCompressed | message.FlagCompressionZSTD,
}
