package xatest

import (
	"context"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// Prepare prepares a branch that sends one message.
func Prepare(ctx context.Context, address string, as *protocol.Credentials, xid, topic, body string) error {
	work := protocol.XAWork{Messages: []protocol.XAMessage{{Topic: []byte(topic), Body: []byte(body)}}}
	_, err := Call(ctx, address, as, protocol.ReqXaPrepare, xid, work.Append(nil))
	return err
}

// Call makes a request, anonymously if as is nil, and returns the answer's body. The text of a refusal begins with its XA code.
func Call(ctx context.Context, address string, as *protocol.Credentials, code int32, xid string, body []byte) (string, error) {
	conn, err := remoting.Dial(ctx, address, remoting.ClientOptions{Timeout: time.Minute})
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }() // the answer has come
	request := &protocol.Command{Code: code, Body: body}
	request.Ext.Set(protocol.FieldXID, xid)
	if as != nil {
		as.Sign(request)
	}
	answer, err := conn.Call(ctx, request)
	if err != nil {
		return "", err
	}
	result, _ := answer.Ext.Get(protocol.FieldXACode)
	if answer.Code != protocol.RespSuccess {
		return "", fmt.Errorf("XA code [%s]: %s", result, answer.Remark)
	}
	return string(answer.Body), nil
}
