package classic

import (
	"context"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/protocols/classic/codes"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// serveFunc serves a request on the event loop. The caller answers an error.
type serveFunc func(w *worker, conn *conn, c *protocol.Command) error

// handler is how a server admits and serves one request code.
type handler struct {
	rule  codes.Rule
	serve serveFunc
}

// messaging has the requests of producers and consumers.
var messaging = map[int32]serveFunc{
	// Producers.
	protocol.ReqSendMessage:        sendMessage,
	protocol.ReqSendMessageV2:      sendMessage,
	protocol.ReqSendBatchMessage:   sendMessage,
	protocol.ReqSendReplyMessage:   replyMessage,
	protocol.ReqSendReplyMessageV2: replyMessage,
	protocol.ReqRecallMessage:      recallMessage,
	protocol.ReqEndTransaction:     endTransaction,
	protocol.ReqXaPrepare:          xa,
	protocol.ReqXaCommit:           xa,
	protocol.ReqXaRollback:         xa,
	protocol.ReqXaRecover:          xa,
	protocol.ReqXaForget:           xa,

	// Consumers.
	protocol.ReqPullMessage:                pullMessage,
	protocol.ReqLitePullMessage:            pullMessage,
	protocol.ReqPullQueues:                 pullQueues,
	protocol.ReqPopMessage:                 popMessage,
	protocol.ReqAckMessage:                 ackMessage,
	protocol.ReqBatchAckMessage:            batchAck,
	protocol.ReqChangeMessageInvisibletime: changeInvisible,
	protocol.ReqNotification:               notification,
	protocol.ReqPeekMessage:                peekMessage,
	protocol.ReqQueryConsumerOffset:        queryConsumerOffset,
	protocol.ReqUpdateConsumerOffset:       updateConsumerOffset,
	protocol.ReqConsumerSendMsgBack:        sendMessageBack,
	protocol.ReqGetConsumerListByGroup:     getConsumerList,
	protocol.ReqLockBatchMq:                lockQueues,
	protocol.ReqUnlockBatchMq:              unlockQueues,
	protocol.ReqHeartBeat:                  heartBeat,
	protocol.ReqUnregisterClient:           unregisterClient,

	// What client libraries look up.
	protocol.ReqGetMaxOffset: getMaxOffset,
	protocol.ReqGetMinOffset: getMinOffset,
}

// handlers returns the handlers of the request codes that this server serves.
func (d *Server) handlers() map[int32]*handler {
	table := map[int32]*handler{}
	add := func(code int32, serve serveFunc) { table[code] = &handler{codes.RuleOf(code), serve} }
	for code, serve := range messaging {
		add(code, serve)
	}
	for code := range d.admin.Codes() {
		add(code, administer)
	}
	if ns := d.opts.NameServer; ns != nil && d.opts.Admin.Control == nil { // the leader of another shard may know old routes
		for _, code := range ns.Codes() {
			if !ns.Blocks(code) {
				add(code, askNameServer)
			}
		}
	}
	return table
}

// handlerOf is nil for a code that the server does not serve.
func (d *Server) handlerOf(code int32) *handler {
	if uint32(code) < uint32(len(d.lowCodes)) {
		return d.lowCodes[code]
	}
	return d.table[code]
}

// askNameServer serves a request that the name server answers from memory.
func askNameServer(w *worker, conn *conn, c *protocol.Command) error {
	conn.Answer(c, w.nameServerAnswer(conn, c))
	return nil
}

// nameServerAnswer calls the name server without the state lock, because routes are made from the layout and the catalog under that lock.
func (w *worker) nameServerAnswer(conn *conn, c *protocol.Command) (answer *protocol.Command) {
	w.loop.Unlocked(func() { answer = w.d.opts.NameServer.Serve(conn.Session, c) })
	return answer
}

// administer gives a copy of a request to package administration, outside the event loop.
func administer(w *worker, conn *conn, c *protocol.Command) error {
	request, by := c.Clone(), conn.who
	task := func(ctx context.Context, to broker.Reply) error {
		conn.write(to, w.d.admin.Serve(ctx, conn.Session, by, request))
		return nil
	}
	switch to := conn.reply(c, 0); {
	case codes.Has(c.Code, codes.AsksClient):
		w.loop.GoAsk(to, size(c), task)
	case codes.Has(c.Code, codes.ReadsLog):
		w.loop.GoRead(to, task)
	default:
		w.loop.Go(to, task)
	}
	return nil
}

// size returns the bytes that a command occupies while it is served outside the event loop.
func size(c *protocol.Command) int {
	n := len(c.Body)
	for i := range c.Ext.Len() {
		f := c.Ext.At(i)
		n += len(f.Key) + len(f.Value)
	}
	return n
}
