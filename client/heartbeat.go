package client

import (
	"cmp"
	"slices"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// heartbeatData returns the client's producer and consumer groups, as the content of a heartbeat.
func (c *Client) heartbeatData() *protocol.HeartbeatData {
	c.mu.Lock()
	defer c.mu.Unlock()
	data := &protocol.HeartbeatData{ClientID: c.id, ConsumerDataSet: []protocol.ConsumerData{}, ProducerDataSet: []protocol.ProducerData{}}
	for group := range c.producers {
		data.ProducerDataSet = append(data.ProducerDataSet, protocol.ProducerData{GroupName: group})
	}
	for _, m := range c.members {
		data.ConsumerDataSet = append(data.ConsumerDataSet, m.heartbeatEntry())
	}
	slices.SortFunc(data.ProducerDataSet, func(a, b protocol.ProducerData) int { return cmp.Compare(a.GroupName, b.GroupName) })
	return data
}

// handleServerRequest handles a request from a server. It runs on the goroutine that reads the connection, and must not block.
func (c *Client) handleServerRequest(conn *remoting.Client, cmd *protocol.Command) *protocol.Command {
	switch cmd.Code {
	case protocol.ReqNotifyConsumerIdsChanged:
		c.handleMembersChanged(cmd)
	case protocol.ReqCheckTransactionState:
		c.handleTransactionCheck(conn, cmd)
	case protocol.ReqPushReplyMessageToClient:
		return c.handleReply(cmd)
	case protocol.ReqResetConsumerClientOffset:
		c.handleOffsetReset(cmd)
	case protocol.ReqGetConsumerStatusFromClient, protocol.ReqGetConsumerRunningInfo, protocol.ReqConsumeMessageDirectly:
		return c.handleAdminRequest(conn, cmd)
	default:
		return cmd.Reply(protocol.RespRequestCodeNotSupported, "the client does not serve "+protocol.ReqName(cmd.Code))
	}
	return nil
}
