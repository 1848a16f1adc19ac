package kafka_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

func TestClientsOnBothSidesGetAddressesOfTheirSide(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		r := newRig(t, size, map[string]string{"external-ports": "nameserver=0,kafka=0", "advertise": "outside.example,grpc=outside.example:1"})
		c, _ := r.leader("any", -1)
		c.create("sides", 3)
		for _, s := range r.servers { // a follower passes a request for routes on to the leader
			addresses := s.Addresses()
			r.requireToldOf("127.0.0.1", addresses["kafka"], addresses["broker"])
			r.requireToldOf("outside.example", addresses["kafka-external"], addresses["nameserver-external"])
		}
	}
}

// requireToldOf checks the host of each node in Kafka's metadata, and of each shard at the name server.
func (r *rig) requireToldOf(host, kafka, nameserver string) {
	var brokers []kmsg.MetadataResponseBroker
	untilEqual(r.t, len(r.servers), func() int {
		brokers = r.dialAt(kafka).metadata("sides").Brokers
		return len(brokers)
	})
	for _, b := range brokers {
		require.Equal(r.t, host, b.Host)
	}
	names, err := remoting.Dial(r.t.Context(), nameserver, remoting.ClientOptions{Timeout: time.Minute})
	require.NoError(r.t, err)
	defer names.Close()
	answer, err := names.Call(r.t.Context(), &protocol.Command{Code: protocol.ReqGetBrokerClusterInfo, Language: protocol.LanguageGo})
	require.NoError(r.t, err)
	require.Equal(r.t, len(r.servers), strings.Count(string(answer.Body), `"`+host+":"), "%s", answer.Body)
}
