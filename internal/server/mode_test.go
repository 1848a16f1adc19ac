package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

func TestTheConsumeModeIsTheOneThatWasChosen(t *testing.T) {
	c := startConfigured(t, nil, "")
	require.NoError(t, c.admin.PutTopic(t.Context(), "T", admin.TopicConfig{ReadQueues: 1, WriteQueues: 1, Perm: 6}))
	member, err := remoting.Dial(t.Context(), c.Address(), remoting.ClientOptions{Timeout: time.Minute})
	require.NoError(t, err)
	defer member.Close()
	call := func(code int32, body string) *protocol.Command {
		a, err := member.Call(t.Context(), &protocol.Command{Code: code, Body: []byte(body)})
		require.NoError(t, err)
		return a
	}
	const beat = `{"clientID":"c","consumerDataSet":[{"groupName":"G","subscriptionDataSet":[{"topic":"T","subString":"*"}]}]}`
	require.Zero(t, call(protocol.ReqHeartBeat, beat).Code)
	c.ask(protocol.ReqSetMessageRequestMode, `{"consumerGroup":"G","topic":"T","mode":"POP","popShareQueueNum":2}`)
	require.Contains(t, call(protocol.ReqSetMessageRequestMode, `{"consumerGroup":"G","topic":"T","mode":"PUSH"}`).Remark, "PULL or POP")

	require.NoError(t, c.admin.DeleteGroup(t.Context(), "G", true))
	require.NotContains(t, c.ask(protocol.ReqGetAllMessageRequestMode, ""), "POP")
	require.Zero(t, call(protocol.ReqHeartBeat, beat).Code)
	require.Contains(t, c.ask(protocol.ReqGetAllMessageRequestMode, ""), `"mode":"POP","popShareQueueNum":2`)
}
