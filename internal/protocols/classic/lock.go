package classic

import (
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// LOCK_BATCH_MQ (41): the answer lists the queues whose locks the client now owns, in the form in which they were requested.
//
//   - A renewal is answered at once.
//   - If a queue changes its owner, the answer is sent once the change is stored.
func lockQueues(w *worker, conn *conn, c *protocol.Command) error {
	body, queues, err := lockRequest(c)
	if err != nil {
		return err
	}
	owned := map[clients.QueueID]bool{}
	got, rest := w.loop.Lock(conn.who, body.ConsumerGroup, body.ClientId, queues)
	for _, q := range got {
		owned[q] = true
	}
	ok := protocol.LockBatchResponse{LockOKMQSet: []protocol.MessageQueue{}}
	for _, q := range body.MqSet {
		if owned[clients.QueueID{Topic: q.Topic, Queue: q.QueueId}] {
			ok.LockOKMQSet = append(ok.LockOKMQSet, q)
		}
	}
	a := c.Reply(protocol.RespSuccess, "")
	a.Body = protocol.AppendJSON(nil, &ok)
	conn.answerAfter(rest, c, a)
	return nil
}

// UNLOCK_BATCH_MQ (42), often one-way: releases queue locks of the client.
func unlockQueues(w *worker, conn *conn, c *protocol.Command) error {
	body, queues, err := lockRequest(c)
	if err != nil {
		return err
	}
	if err := w.loop.Unlock(conn.who, body.ConsumerGroup, body.ClientId, queues); err != nil {
		return err
	}
	conn.Answer(c, c.Reply(protocol.RespSuccess, ""))
	return nil
}

func lockRequest(c *protocol.Command) (*protocol.LockBatchRequest, []clients.QueueID, error) {
	body := new(protocol.LockBatchRequest)
	if err := protocol.ParseJSON(c.Body, body); err != nil {
		return nil, nil, err
	}
	if body.ConsumerGroup == "" || body.ClientId == "" {
		return nil, nil, &protocol.FieldError{Field: "consumerGroup, clientId", Why: "are missing in the body"}
	}
	queues := make([]clients.QueueID, 0, len(body.MqSet))
	for _, q := range body.MqSet {
		queues = append(queues, clients.QueueID{Topic: q.Topic, Queue: q.QueueId})
	}
	return body, queues, nil
}
