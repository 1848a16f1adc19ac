package nameserver

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

// C004: two bytes of a version may be 0xFFFF, so -1: a broker that says so is registered and shown like others.
func TestC004ABrokerOfAnOddVersionIsRegistered(t *testing.T) {
	for _, version := range []int32{-1, -32768, 32767} {
		s, c := newServer(t, Options{}), connAt("127.0.0.1")
		body := protocol.AppendJSON(nil, &protocol.RegisterBrokerBody{TopicConfigSerializeWrapper: protocol.TopicConfigWrapper{TopicConfigTable: topicsOf("T", "U")}})
		cmd := &protocol.Command{Code: protocol.ReqRegisterBroker, Version: version, Encoding: protocol.Binary, Body: body}
		(&protocol.RegisterBrokerRequest{BrokerName: "a", BrokerAddr: "10.0.0.1:10911", ClusterName: "C"}).Encode(&cmd.Ext)
		var got protocol.Command
		require.NoError(t, got.Decode(cmd.Append(nil)))
		success(t, s.Serve(c, &got))
		require.NotNil(t, routeOf(t, s, c, "T"))
		success(t, ask(s, c, protocol.ReqGetBrokerClusterInfo, version, nil))
	}
}
