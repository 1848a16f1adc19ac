package kafka_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

func TestClientsOnBothSidesGetAddressesOfTheirSide(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		r := newRig(t, size, map[string]string{"external-ports": "nameserver=0,kafka=0", "advertise": "outside.example,grpc=outside.example:1"})
		c, _ := r.leader("any", -1)
		c.create("sides", 3)
		addresses := r.servers[size-1].Addresses()
		for host, ports := range map[string][2]string{"127.0.0.1": {"kafka", "broker"}, "outside.example": {"kafka-external", "nameserver-external"}} {
			brokers := r.dialAt(addresses[ports[0]]).metadata("sides").Brokers
			require.Len(t, brokers, size)
			for _, b := range brokers {
				require.Equal(t, host, b.Host)
			}
			names, err := remoting.Dial(t.Context(), addresses[ports[1]], remoting.ClientOptions{Timeout: time.Minute})
			require.NoError(t, err)
			answer, err := names.Call(t.Context(), &protocol.Command{Code: protocol.ReqGetBrokerClusterInfo, Language: protocol.LanguageGo})
			require.NoError(t, err)
			require.Equal(t, size, strings.Count(string(answer.Body), `"`+host+":"), "%s", answer.Body)
			names.Close()
		}
	}
}
