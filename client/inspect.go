package client

import (
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// handleAdminRequest handles an administrator's request, relayed by the server, to report a member's state or to consume one message now.
func (c *Client) handleAdminRequest(conn *remoting.Client, cmd *protocol.Command) *protocol.Command {
	group, _ := cmd.Ext.Get("consumerGroup")
	if len(group) == 0 {
		group, _ = cmd.Ext.Get("group")
	}
	m := c.memberOfGroup(string(group))
	if m == nil {
		return cmd.Reply(protocol.RespSystemError, fmt.Sprintf("the client %s does not consume as %s", c.id, group))
	}
	reply := cmd.Reply(protocol.RespSuccess, "")
	switch cmd.Code {
	case protocol.ReqGetConsumerStatusFromClient:
		status := protocol.GetConsumerStatusBody{MessageQueueTable: map[protocol.MessageQueue]int64{}}
		for _, l := range m.allAssignedQueues() {
			status.MessageQueueTable[l.location.Key] = l.fetched.State().Position
		}
		reply.Body = protocol.AppendJSON(nil, &status)
	case protocol.ReqGetConsumerRunningInfo:
		stack, _ := cmd.Ext.Get("jstackEnable")
		reply.Body = protocol.AppendJSON(nil, m.runningInfo(string(stack) == "true"))
	default:
		m.handleConsumeDirectlyRequest(conn, cmd)
		return nil
	}
	return reply
}

// runningInfo returns the member's state as "mqadmin consumerStatus" shows it. If stack is set, it includes all goroutine stacks.
func (m *groupMember) runningInfo(stack bool) *protocol.ConsumerRunningInfo {
	info := &protocol.ConsumerRunningInfo{Properties: map[string]string{
		"PROP_CONSUMEORDERLY": strconv.FormatBool(m.o.ordered), "PROP_CONSUME_TYPE": string(m.kind), "PROP_THREADPOOL_CORE_SIZE": strconv.Itoa(m.o.workers),
		"PROP_NAMESERVER_ADDR": m.c.routes.Servers()[0], "PROP_CLIENT_VERSION": "metaq", "PROP_CONSUMER_START_TIMESTAMP": strconv.FormatInt(m.joined.UnixMilli(), 10),
	}}
	table := map[protocol.MessageQueue]queueRunningInfo{}
	for _, l := range m.allAssignedQueues() {
		s := l.fetched.State()
		q := queueRunningInfo{
			CachedMsgCount: s.Messages, CachedMsgSizeInMiB: s.Bytes >> 20, CommitOffset: l.committed.Load(), Locked: l.lock.Held(time.Now()), Dropped: l.fetched.Stopped(),
		}
		if s.Messages > 0 {
			q.CachedMsgMinOffset, q.CachedMsgMaxOffset = s.First, s.Next-1
		}
		table[l.location.Key] = q
	}
	info.MqTable = protocol.AppendJSON(nil, table)
	subs := m.heartbeatEntry().SubscriptionDataSet
	info.SubscriptionSet = protocol.AppendJSON(nil, subs)
	info.StatusTable, info.MqPopTable = protocol.Raw("{}"), protocol.Raw("{}")
	if stack {
		text := make([]byte, 1<<20)
		info.Jstack = string(text[:runtime.Stack(text, true)])
	}
	return info
}

// queueRunningInfo is the state of one queue in a ConsumerRunningInfo response.
type queueRunningInfo struct {
	CachedMsgCount     int   `json:"cachedMsgCount"`
	CachedMsgMaxOffset int64 `json:"cachedMsgMaxOffset"`
	CachedMsgMinOffset int64 `json:"cachedMsgMinOffset"`
	CachedMsgSizeInMiB int64 `json:"cachedMsgSizeInMiB"`
	CommitOffset       int64 `json:"commitOffset"`
	Dropped            bool  `json:"droped"` // the JSON name is misspelled in RocketMQ
	Locked             bool  `json:"locked"`
}

// handleConsumeDirectlyRequest calls the handler, in the background, with the message in an administrator's request, and replies with the
// handler's result. The queue's offset does not change.
func (m *groupMember) handleConsumeDirectlyRequest(conn *remoting.Client, cmd *protocol.Command) {
	opaque := cmd.Opaque
	reply := cmd.Reply(protocol.RespSuccess, "")
	k, ok := m.owner.(*Consumer)
	d, err := parseDelivery(append([]byte(nil), cmd.Body...))
	if m.fetcher.Paused() {
		err = errors.New("the consumer is paused")
	}
	if m.stopped.Load() {
		err = ErrClosed
	}
	if !ok {
		err = errors.New("a Receiver or Puller has no handler")
	}
	if err != nil {
		reply.Code, reply.Remark = protocol.RespSystemError, fmt.Sprintf("it cannot be consumed here: %v", err)
		_ = conn.Answer(opaque, reply) // if the reply cannot be written, the server sees that the connection is closed
		return
	}
	if name, ok := cmd.Ext.Get("brokerName"); ok {
		d.Broker = string(name)
	}
	d.Topic = m.c.o.ns.Unwrap(d.Topic)
	m.running.Go(func() {
		start := time.Now()
		result := protocol.ConsumeMessageDirectlyResult{AutoCommit: true, Order: m.o.ordered, ConsumeResult: "CR_SUCCESS"}
		err := d.restoreBody(m.ctx, m.c)
		if err == nil {
			m.tag.Run(func() { err = k.callHandler(m.ctx, d) })
		}
		if err != nil {
			result.ConsumeResult, result.Remark = "CR_LATER", err.Error()
			if _, ok := err.(*panicError); ok { //nolint:errorlint // only a panic that this package has recovered counts
				result.ConsumeResult = "CR_THROW_EXCEPTION"
			}
		}
		result.SpentTimeMills = time.Since(start).Milliseconds()
		reply.Body = protocol.AppendStandardJSON(nil, &result)
		_ = conn.Answer(opaque, reply) // if the reply cannot be written, the server sees that the connection is closed
	})
}
