package torture

import (
	"errors"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
)

// rawKafka makes single Kafka requests, for features that decide themselves when to repeat or delay one.
type rawKafka struct {
	*actor
	conns       map[string]*kafkatest.Conn // by address
	leaders     []string                   // by partition; "" for none
	coordinator string
	queues      kafkaClient // knows only the queues of the partitions
	unanswered  int         // requests
}

func (a *actor) rawKafka() *rawKafka {
	if a.raw == nil {
		a.raw = &rawKafka{actor: a, conns: map[string]*kafkatest.Conn{}}
	}
	return a.raw
}

// at makes a request at a node. After any error but a refusal, the connection is closed.
func (k *rawKafka) at(address string, request func(*kafkatest.Conn) error) error {
	c, err := k.connect(address)
	if err != nil {
		return err
	}
	defer time.AfterFunc(callTime, func() { c.Close() }).Stop()
	err = request(c)
	if _, refusal := errors.AsType[*kerr.Error](err); err != nil && !refusal {
		k.unanswered++
		k.disconnect(address)
	}
	return err
}

func (k *rawKafka) connect(address string) (*kafkatest.Conn, error) {
	if c := k.conns[address]; c != nil {
		return c, nil
	}
	if address == "" {
		return nil, kerr.LeaderNotAvailable
	}
	conn, err := k.dialKafka(k.ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer time.AfterFunc(callTime, func() { conn.Close() }).Stop()
	c, err := kafkatest.Open(conn)
	if err == nil {
		err = c.SignIn(k.user, k.secret)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	k.conns[address] = c
	return c, nil
}

func (k *rawKafka) disconnect(address string) {
	if c := k.conns[address]; c != nil {
		c.Close()
		delete(k.conns, address)
	}
}

func (k *rawKafka) disconnectAll() {
	for _, address := range slices.Sorted(maps.Keys(k.conns)) {
		k.disconnect(address)
	}
}

// findNodes asks any node for the coordinator and the leaders of the topic's partitions.
func (k *rawKafka) findNodes() error {
	const anyNode = nodeAlias + "1"
	defer k.disconnect(anyNode)
	return k.at(anyNode, func(c *kafkatest.Conn) error {
		m, err := kafkatest.Do[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &k.topic.name}}})
		if err != nil {
			return err
		}
		found, err := kafkatest.Do[*kmsg.FindCoordinatorResponse](c, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: k.name, CoordinatorType: 1})
		if err != nil {
			return err
		}
		if len(m.Topics[0].Partitions) == 0 || found.ErrorCode != 0 {
			return kerr.CoordinatorNotAvailable
		}
		addresses := map[int32]string{}
		for _, b := range m.Brokers {
			addresses[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		}
		k.coordinator, k.leaders = net.JoinHostPort(found.Host, strconv.Itoa(int(found.Port))), nil
		for _, p := range m.Topics[0].Partitions {
			k.leaders = append(k.leaders, addresses[p.Leader])
		}
		return nil
	})
}

func (k *rawKafka) leaderOf(partition int32) string {
	if int(partition) >= len(k.leaders) {
		return ""
	}
	return k.leaders[partition]
}

// persist repeats a request a few times, and looks for the nodes in between.
func (k *rawKafka) persist(request func() error) error {
	err := request()
	for i := 0; i < clientRetries && err != nil && !isFinal(err) && period.Sleep(k.ctx, time.Second); i++ {
		if err = k.findNodes(); err == nil {
			err = request()
		}
	}
	return err
}

// isFinal reports whether the coordinator has said that the transaction is not committed, and will not be.
func isFinal(err error) bool {
	codes := []error{kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidTxnState, kerr.InvalidProducerIDMapping, kerr.TransactionAbortable}
	return slices.ContainsFunc(codes, func(final error) bool { return errors.Is(err, final) })
}
