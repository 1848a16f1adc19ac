package bench

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// A grpcProducer is one gRPC connection that sends. Each call in flight has a goroutine.
type grpcProducer struct {
	link      *grpcLink
	calls     context.Context // ends when answers are no longer awaited
	abandon   context.CancelFunc
	idPrefix  string
	filler    []byte
	fillerCRC uint32
	stop      chan struct{} // closed when nothing more is to be sent
	stopOnce  sync.Once
	drained   *time.Timer

	mu sync.Mutex // guards the following; with a schedule, its goroutine alone has the position in it
	sendCounts
	open   int // calls without an answer
	broken error
}

// sendJob is a request that is to be sent.
type sendJob struct {
	frame int64 // its number on the connection
	since int64 // when it is due
}

func newGRPCProducer(ctx context.Context, o ProduceOptions, number int) (*grpcProducer, error) {
	link, err := newGRPCLink(ctx, &o.Target, number, &v2.Settings{
		ClientType: v2.ClientType_PRODUCER.Enum(),
		PubSub:     &v2.Settings_Publishing{Publishing: &v2.Publishing{Topics: []*v2.Resource{{Name: o.Target.Topic}}}},
	})
	if err != nil {
		return nil, err
	}
	random := make([]byte, (keySize-keyDigits)/2)
	rand.Read(random) // never fails
	p := &grpcProducer{link: link, sendCounts: newSendCounts(o, number), idPrefix: fmt.Sprintf("01%X", random), stop: make(chan struct{})}
	p.filler, p.fillerCRC = filler(o.Size)
	p.calls, p.abandon = context.WithCancel(link.life)
	return p, nil
}

func (p *grpcProducer) join(c *course, i int) {
	p.course, p.tally = c, &c.tallies[i]
	p.drained = time.AfterFunc(time.Until(c.at(c.end).Add(p.o.Drain)), p.abandon)
}

func (p *grpcProducer) interrupt() { p.finish(min(p.o.Drain, time.Second)) }

// finish ends the sending, and leaves some time for the last answers.
func (p *grpcProducer) finish(drain time.Duration) {
	p.stopOnce.Do(func() {
		close(p.stop)
		p.drained.Reset(drain)
	})
}

func (p *grpcProducer) close() {
	if p.drained != nil {
		p.drained.Stop()
	}
	p.abandon()
	p.link.close()
}

func (p *grpcProducer) inFlight() int { return p.open }

func (p *grpcProducer) run() error {
	var callers sync.WaitGroup
	if p.o.Rate > 0 {
		p.schedule(&callers)
	} else {
		for range p.o.InFlight {
			callers.Go(func() {
				request := p.newRequest()
				for job, ok := p.nextJob(); ok; job, ok = p.nextJob() {
					p.send(request, job)
				}
			})
		}
	}
	callers.Wait()
	return p.broken
}

// nextJob begins a request of a closed loop.
func (p *grpcProducer) nextJob() (sendJob, bool) {
	now := p.now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.left == 0 || p.over(now) || p.broken != nil {
		return sendJob{}, false
	}
	p.left--
	p.frames++
	return sendJob{frame: p.frames - 1, since: now}, true
}

// schedule passes each request to an idle caller when it is due. It starts callers up to the limit of requests in flight.
func (p *grpcProducer) schedule(callers *sync.WaitGroup) {
	jobs := make(chan sendJob)
	defer close(jobs)
	defer func() { p.stopAt = p.now() }()
	end := time.NewTimer(time.Until(p.at(p.end)))
	defer end.Stop()
	for started := 0; p.left > 0; {
		job := sendJob{frame: p.frames, since: p.due(p.frames)}
		if job.since >= p.end || p.stopped.Load() {
			return
		}
		if wait := job.since - p.now(); wait > 0 {
			if !sleep(time.Duration(wait), p.stop) {
				return
			}
			continue
		}
		switch {
		case offer(jobs, job):
		case started < p.o.InFlight:
			started++
			callers.Go(func() {
				request := p.newRequest()
				for job, ok := job, true; ok; job, ok = <-jobs {
					p.send(request, job)
				}
			})
		default:
			select {
			case jobs <- job:
			case <-p.stop:
				return
			case <-end.C:
				return
			}
		}
		p.left--
		p.frames++
	}
}

// offer sends to a channel unless that would block.
func offer[T any](to chan<- T, v T) bool {
	select {
	case to <- v:
		return true
	default:
		return false
	}
}

// newRequest makes the request that one caller reuses.
func (p *grpcProducer) newRequest() *v2.SendMessageRequest {
	r := new(v2.SendMessageRequest)
	for range p.o.Batch {
		s := &v2.SystemProperties{
			BodyEncoding: v2.Encoding_IDENTITY, MessageType: v2.MessageType_NORMAL, BornTimestamp: new(timestamppb.Timestamp), BornHost: "metaq-bench",
		}
		if p.o.Delay > 0 {
			s.MessageType, s.DeliveryTimestamp = v2.MessageType_DELAY, timestamppb.New(p.o.due)
		}
		if p.o.Transaction {
			s.MessageType = v2.MessageType_TRANSACTION
		}
		body := slices.Concat(p.filler, make([]byte, trailerSize))
		r.Messages = append(r.Messages, &v2.Message{Topic: &v2.Resource{Name: p.o.Target.Topic}, SystemProperties: s, Body: body})
	}
	return r
}

func setTimestamp(t *timestamppb.Timestamp, ns int64) { t.Seconds, t.Nanos = ns/1e9, int32(ns%1e9) }

// send makes one call, and counts its result.
func (p *grpcProducer) send(r *v2.SendMessageRequest, job sendJob) {
	began := p.now()
	m := trailer{run: p.o.Run, stream: uint32(p.number), queue: anyQueue, sequence: uint64(job.frame) * uint64(p.o.Batch), time: p.wall + job.since}
	for _, message := range r.GetMessages() {
		var counter [keyDigits]byte
		putHex(counter[:], m.sequence)
		s := message.GetSystemProperties()
		s.MessageId = p.idPrefix + string(counter[:])
		setTimestamp(s.GetBornTimestamp(), p.wall+began)
		if p.o.Delay > 0 && !p.o.Together {
			setTimestamp(s.GetDeliveryTimestamp(), p.wall+began+int64(p.o.Delay))
		}
		m.put(message.GetBody(), p.fillerCRC)
		m.sequence++
	}
	wellFormed, err := p.call(r)
	now, n := p.now(), int64(p.o.Batch)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.o.Rate > 0 && p.measured(began) {
		p.lateness.add(began-job.since, n)
	}
	switch {
	case err == nil && wellFormed:
		p.acknowledged(n, now)
		if p.measured(now) {
			p.latency.add(now-job.since, n)
		}
	case err == nil:
		p.badAcks++
	case p.calls.Err() != nil:
		p.open++
	default:
		code, remark, fatal := classify(err)
		p.fail(code, remark)
		if fatal {
			p.broken = err
			p.finish(0)
		}
	}
}

// call sends a request, and commits it if it is a transaction. An answer is well formed if it has a message ID.
func (p *grpcProducer) call(r *v2.SendMessageRequest) (wellFormed bool, _ error) {
	ctx, cancel := context.WithTimeout(p.calls, callTime)
	defer cancel()
	answer, err := p.link.SendMessage(ctx, r)
	if err := outcome(answer, err); err != nil || len(answer.GetEntries()) == 0 {
		return false, err
	}
	first := answer.GetEntries()[0] // Apache's proxy has one entry for a whole batch
	if p.o.Transaction {
		err = outcome(p.link.EndTransaction(ctx, &v2.EndTransactionRequest{
			Topic: r.GetMessages()[0].GetTopic(), MessageId: first.GetMessageId(), TransactionId: first.GetTransactionId(),
			Resolution: v2.TransactionResolution_COMMIT, Source: v2.TransactionSource_SOURCE_CLIENT,
		}))
	}
	return first.GetMessageId() != "", err
}
