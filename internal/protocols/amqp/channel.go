package amqp

import (
	"container/list"
	"sync"

	"github.com/metaqio/metaq/internal/base/panics"
	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// channel is one channel of a connection. The fields before mu belong to the goroutine that reads.
type channel struct {
	conn   *connection
	number uint16

	ended       bool
	replies     *consumer // of direct replies; it may have ended
	lastQueue   string    // for which an empty name stands
	incoming    incoming
	publisher   *queues.Publisher // nil until the first message
	confirms    bool
	published   uint64       // messages since confirm.select
	transaction *transaction // nil unless the channel is transactional
	settler     settler
	tasks       panics.Tasks // the consumers
	// deleting is held during queue.delete, because py-amqp fails if basic.cancel comes before the answer.
	deleting sync.Mutex

	mu        sync.Mutex // guards the following, and orders the channel's frames
	closed    bool       // the channel sends nothing more but channel.close-ok
	consumers map[string]*consumer
	prefetch  int    // of new consumers; 0: no limit
	shared    credit // of all consumers together
	lastTag   uint64
	unsettled list.List // of *unsettled, by tag
	byTag     map[uint64]*list.Element
	timeout   ackTimeout
}

func newChannel(c *connection, number uint16) *channel {
	ch := &channel{conn: c, number: number, consumers: map[string]*consumer{}, byTag: map[uint64]*list.Element{}}
	ch.settler.channel = ch
	return ch
}

// send adds a method, unless the channel is closed.
func (ch *channel) send(m wire.Method) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if !ch.closed {
		ch.conn.out.method(ch.number, m)
	}
}

func (ch *channel) reply(noWait bool, m wire.Method) error {
	if !noWait {
		ch.send(m)
	}
	return nil
}

func (ch *channel) isClosed() bool {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	return ch.closed
}

// handle serves a method. An error ends the connection.
func (ch *channel) handle(m wire.Method) error {
	switch id := m.ID(); {
	case ch.isClosed():
		ch.end()
		if id == wire.IDChannelClose { // both sides have closed it at once, and the client's answer is still to come
			ch.conn.out.method(ch.number, &wire.ChannelCloseOK{})
		}
		if id == wire.IDChannelCloseOK {
			delete(ch.conn.channels, ch.number)
		}
		return nil
	case ch.incoming.active:
		return wire.Errorf(wire.UnexpectedFrame, wire.IDBasicPublish, "expected the content of a message, got %v", id)
	case id == wire.IDChannelClose:
		ch.end()
		ch.conn.out.method(ch.number, &wire.ChannelCloseOK{})
		delete(ch.conn.channels, ch.number)
		return nil
	}
	return ch.failOn(ch.dispatch(m), m.ID())
}

func (ch *channel) dispatch(m wire.Method) error {
	switch m := m.(type) {
	case *wire.BasicPublish:
		return ch.beginPublish(m)
	case *wire.BasicAck:
		return ch.settle(m.DeliveryTag, m.Multiple, queues.Acknowledge)
	case *wire.BasicNack:
		return ch.settle(m.DeliveryTag, m.Multiple, refusalOutcome(m.Requeue))
	case *wire.BasicReject:
		return ch.settle(m.DeliveryTag, false, refusalOutcome(m.Requeue))
	case *wire.BasicQos:
		return ch.qos(m)
	}
	ch.awaitStored()
	switch m.ID().Class() {
	case wire.ClassExchange:
		return ch.dispatchExchange(m)
	case wire.ClassQueue:
		return ch.dispatchQueue(m)
	case wire.ClassBasic:
		return ch.dispatchBasic(m)
	}
	return ch.dispatchMode(m)
}

func (ch *channel) dispatchBasic(m wire.Method) error {
	switch m := m.(type) {
	case *wire.BasicConsume:
		return ch.consume(m)
	case *wire.BasicCancel:
		return ch.cancel(m)
	case *wire.BasicCancelOK: // the answer to the server's basic.cancel
		return nil
	case *wire.BasicGet:
		return ch.get(m)
	case *wire.BasicRecover:
		return ch.recover(m.Requeue, false)
	case *wire.BasicRecoverAsync:
		return ch.recover(m.Requeue, true)
	}
	return unexpected(m)
}

func (ch *channel) dispatchMode(m wire.Method) error {
	switch m := m.(type) {
	case *wire.ChannelOpen:
		return refuse(wire.ChannelError, "second 'channel.open' seen")
	case *wire.ChannelFlow:
		if !m.Active {
			return refuse(wire.NotImplemented, "active=false")
		}
		return ch.reply(false, &wire.ChannelFlowOK{Active: true})
	case *wire.AccessRequest:
		return ch.reply(false, &wire.AccessRequestOK{Ticket: 1})
	case *wire.ConfirmSelect:
		if ch.transaction != nil {
			return refuse(wire.PreconditionFailed, "cannot switch from tx to confirm mode")
		}
		ch.confirms = true
		return ch.reply(m.NoWait, &wire.ConfirmSelectOK{})
	case *wire.TxSelect:
		return ch.beginTransactions()
	case *wire.TxCommit:
		return ch.commit()
	case *wire.TxRollback:
		return ch.rollback()
	}
	return unexpected(m)
}

// refuse returns an error of the current method.
func refuse(code wire.Code, format string, args ...any) error {
	return wire.Errorf(code, 0, format, args...)
}

func unexpected(m wire.Method) error {
	return refuse(wire.CommandInvalid, "a client cannot send %v", m.ID())
}

// awaitStored waits for the channel's messages and acknowledgements, so that the next answer reflects them.
func (ch *channel) awaitStored() {
	if ch.publisher != nil {
		ch.publisher.Wait()
	}
	ch.settler.wait()
}

// failOn closes the channel for the error of a method, unless that is nil. It returns an error that has to end the connection.
func (ch *channel) failOn(err error, method wire.MethodID) error {
	if err == nil {
		return nil
	}
	e := mapping.ErrorOf(err, method)
	if e.Code.ClosesConnection() {
		return e
	}
	wasClosed := ch.isClosed()
	ch.end() // first, so that the client finds the channel's messages in their queues again
	if !wasClosed {
		ch.conn.out.method(e.CloseMethod(ch.number))
	}
	return nil
}

// failLater is failOn for the other goroutines. The reader ends the channel when the client answers.
func (ch *channel) failLater(err error, method wire.MethodID) {
	e := mapping.ErrorOf(err, method)
	if e.Code.ClosesConnection() {
		ch.conn.refuse(e)
		return
	}
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if !ch.closed {
		ch.closed = true
		ch.conn.out.method(e.CloseMethod(ch.number))
	}
}

// end stores what the channel has in flight, ends its consumers, and requeues its unsettled messages.
func (ch *channel) end() {
	if ch.ended {
		return
	}
	ch.ended = true
	ch.incoming.release()
	ch.abandonTransaction()
	ch.stopConsumers()
	ch.awaitStored()
	ch.mu.Lock()
	ch.closed = true
	ch.mu.Unlock()
	ch.stopTimeout()
	ch.tasks.Wait()
	_ = ch.settle(0, true, queues.Requeue) // it fails only for an unknown tag
	ch.settler.wait()
}
