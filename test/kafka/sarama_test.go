//go:build kafka

package kafka_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"golang.org/x/sync/errgroup"
)

// firstHandshake makes sarama sign in with version 0 of SaslHandshake.
const firstHandshake = "sasl.handshake.version=0"

func startSarama(_ *testing.T, s *server) client {
	return func(ctx context.Context, c call) (string, error) {
		config, group := saramaConfig(c.settings)
		cl, err := sarama.NewClient(strings.Split(s.brokers, ","), config)
		if err != nil {
			return "", err
		}
		defer cl.Close()
		switch {
		case c.verb == "create":
			detail := &sarama.TopicDetail{NumPartitions: int32(must(strconv.Atoi(c.args[0]))), ReplicationFactor: -1}
			return "", must(sarama.NewClusterAdminFromClient(cl)).CreateTopic(c.topic, detail, false)
		case c.verb == "produce":
			return "", saramaProduce(cl, c)
		case c.verb == "time":
			offset, err := cl.GetOffset(c.topic, 0, must(strconv.ParseInt(c.args[0], 10, 64)))
			return fmt.Sprint(offset), err
		case group == "":
			return "", saramaReader{c, s.faulty()}.readPartitions(ctx, cl)
		}
		return "", saramaReader{c, s.faulty()}.readInGroup(ctx, cl, group)
	}
}

// saramaConfig translates the settings that the scenarios use. The others are sarama's defaults.
func saramaConfig(settings []string) (config *sarama.Config, group string) {
	config = sarama.NewConfig()
	config.Producer.Partitioner, config.Producer.Return.Successes = sarama.NewManualPartitioner, true
	for _, setting := range settings {
		switch name, value, _ := strings.Cut(setting, "="); name {
		case "acks":
			config.Producer.RequiredAcks = map[string]sarama.RequiredAcks{"0": sarama.NoResponse, "1": sarama.WaitForLocal, "all": sarama.WaitForAll}[value]
		case "retries":
			config.Producer.Retry.Max = must(strconv.Atoi(value))
		case "compression.type":
			must(0, config.Producer.Compression.UnmarshalText([]byte(value)))
		case "auto.offset.reset":
			config.Consumer.Offsets.Initial = sarama.OffsetOldest
		case "group.id":
			group = value
		case "group.instance.id":
			config.Consumer.Group.InstanceId = value
		case "partition.assignment.strategy":
			strategies := map[string]sarama.BalanceStrategy{"range": sarama.NewBalanceStrategyRange(), "cooperative-sticky": sarama.NewBalanceStrategyCooperativeSticky()}
			config.Consumer.Group.Rebalance.GroupStrategies = []sarama.BalanceStrategy{strategies[value]}
		case "security.protocol":
			config.Net.SASL.Enable, config.Net.TLS.Enable = true, value == "SASL_SSL"
		case "ssl.ca.location":
			config.Net.TLS.Config = &tls.Config{RootCAs: x509.NewCertPool()}
			config.Net.TLS.Config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(value)))
		case "sasl.mechanism":
			config.Net.SASL.Mechanism = sarama.SASLMechanism(value)
			config.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &saramaSCRAM{name: value} }
		case "sasl.username":
			config.Net.SASL.User = value
		case "sasl.password":
			config.Net.SASL.Password = value
		case "sasl.handshake.version":
			config.Net.SASL.Version = int16(must(strconv.Atoi(value)))
			config.ApiVersionsRequest = config.Net.SASL.Version != sarama.SASLHandshakeV0 // sarama refuses both together
		default:
			panic("the driver of sarama lacks " + setting)
		}
	}
	return config, group
}

func saramaProduce(cl sarama.Client, c call) error {
	encoder := func(data []byte) sarama.Encoder {
		if data == nil {
			return nil
		}
		return sarama.ByteEncoder(data)
	}
	var messages []*sarama.ProducerMessage
	for _, text := range c.args {
		r := parseRecord(text)
		out := &sarama.ProducerMessage{Topic: c.topic, Partition: r.partition, Key: encoder(r.key), Value: encoder(r.value)}
		if r.timestamp != 0 {
			out.Timestamp = time.UnixMilli(r.timestamp)
		}
		for _, h := range r.headers {
			out.Headers = append(out.Headers, sarama.RecordHeader{Key: []byte(h.name), Value: h.value})
		}
		messages = append(messages, out)
	}
	producer := must(sarama.NewSyncProducerFromClient(cl))
	err := producer.SendMessages(messages)
	if all, ok := errors.AsType[sarama.ProducerErrors](err); ok { // its text has only their number
		err = all[0]
	}
	return errors.Join(err, producer.Close())
}

// A saramaReader does the call "consume". It is also the handler of a group.
type saramaReader struct {
	call
	faulty bool
}

// mayRepeat reports whether an error is one that a killed leader causes. Sarama leaves those to the application when a consumer starts or joins.
func (r saramaReader) mayRepeat(err error) bool {
	if code, ok := errors.AsType[sarama.KError](err); ok {
		return r.faulty && kerr.IsRetriable(kerr.ErrorForCode(int16(code)))
	}
	return r.faulty && (errors.As(err, new(*net.OpError)) || errors.Is(err, io.EOF) || errors.Is(err, sarama.ErrNotConnected))
}

// persist calls try until it succeeds, fails for good, or ctx ends.
func (r saramaReader) persist(ctx context.Context, try func() error) error {
	for tick := time.Tick(250 * time.Millisecond); ctx.Err() == nil; <-tick {
		if err := try(); ctx.Err() == nil && !r.mayRepeat(err) {
			return err
		}
	}
	return nil
}

func (r saramaReader) readPartitions(ctx context.Context, cl sarama.Client) error {
	consumer := must(sarama.NewConsumerFromClient(cl))
	readers, ctx := errgroup.WithContext(ctx)
	for p := range int32(must(strconv.Atoi(r.args[0]))) {
		readers.Go(func() error {
			return r.persist(ctx, func() error {
				partition, err := consumer.ConsumePartition(r.topic, p, cl.Config().Consumer.Offsets.Initial)
				if err != nil {
					return errors.Join(err, cl.RefreshMetadata(r.topic))
				}
				context.AfterFunc(ctx, partition.AsyncClose)
				for m := range partition.Messages() {
					r.received(m)
				}
				return nil
			})
		})
	}
	return errors.Join(readers.Wait(), consumer.Close())
}

func (r saramaReader) readInGroup(ctx context.Context, cl sarama.Client, name string) (err error) {
	group := must(sarama.NewConsumerGroupFromClient(name, cl))
	for err == nil && ctx.Err() == nil { // an eager rebalance ends Consume
		err = r.persist(ctx, func() error { return group.Consume(ctx, []string{r.topic}, r) })
	}
	if closed := group.Close(); !r.mayRepeat(closed) { // sarama tries only once to leave
		err = errors.Join(err, closed)
	}
	return err
}

func (saramaReader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaReader) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (r saramaReader) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	r.report("assigned", fmt.Sprint(claim.Partition()))
	defer r.report("revoked", fmt.Sprint(claim.Partition()))
	for m := range claim.Messages() {
		r.received(m)
		session.MarkMessage(m, "")
	}
	return nil
}

func (r saramaReader) received(m *sarama.ConsumerMessage) {
	in := record{partition: m.Partition, offset: m.Offset, timestamp: m.Timestamp.UnixMilli(), key: m.Key, value: m.Value}
	for _, h := range m.Headers {
		in.headers = append(in.headers, header{string(h.Key), h.Value})
	}
	r.report("record", in.String())
}

// saramaSCRAM computes the messages of SCRAM, which sarama leaves to the application, with franz-go.
type saramaSCRAM struct {
	name    string
	auth    scram.Auth
	session sasl.Session
	done    bool
}

func (s *saramaSCRAM) Begin(user, password, _ string) error {
	s.auth = scram.Auth{User: user, Pass: password}
	return nil
}

func (s *saramaSCRAM) Step(challenge string) (_ string, err error) {
	var response []byte
	switch {
	case s.session != nil:
		s.done, response, err = s.session.Challenge([]byte(challenge))
	case s.name == sarama.SASLTypeSCRAMSHA256:
		s.session, response, err = s.auth.AsSha256Mechanism().Authenticate(context.Background(), "")
	default:
		s.session, response, err = s.auth.AsSha512Mechanism().Authenticate(context.Background(), "")
	}
	return string(response), err
}

func (s *saramaSCRAM) Done() bool { return s.done }
