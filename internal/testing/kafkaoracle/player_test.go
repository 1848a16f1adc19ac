package kafkaoracle

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/testing/kafkatest"
)

const stepsOfSequence = 50

// versions has the range of each request that a server offers.
type versions map[kmsg.Key]kmsg.ApiVersionsResponseApiKey

// A peer is one of the two servers, as one goroutine uses it.
type peer struct {
	t       testing.TB
	address string
	conn    *kafkatest.Conn
	offers  versions
	// barrierTopic is set for Kafka, which answers a change of topics before its broker has applied the change.
	barrierTopic string
	barriers     int
}

func connect(t testing.TB, address string) *peer {
	p := &peer{t: t, address: address, offers: versions{}}
	t.Cleanup(p.disconnect)
	for _, key := range ask[*kmsg.ApiVersionsResponse](p, kmsg.NewPtrApiVersionsRequest(), 0).ApiKeys {
		p.offers[kmsg.Key(key.ApiKey)] = key
	}
	return p
}

func (p *peer) disconnect() {
	if p.conn != nil {
		p.conn.Close()
		p.conn = nil
	}
}

// exchange returns nil if the server ends the connection.
func (p *peer) exchange(request kmsg.Request) kmsg.Response {
	var err error
	if p.conn == nil {
		p.conn, err = kafkatest.Dial(p.address)
		require.NoError(p.t, err)
		clear(p.conn.Versions) // so that version 0 is sent as such
	}
	require.NoError(p.t, p.conn.Send(request))
	response, err := p.conn.Receive(request)
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		p.disconnect()
		return nil
	}
	require.NoError(p.t, err, "%s %+v", kmsg.NameForKey(request.Key()), request)
	return response
}

// ask sends a request that is no part of the comparison.
func ask[R kmsg.Response](p *peer, request kmsg.Request, version int16) R {
	request.SetVersion(version)
	response, ok := p.exchange(request).(R)
	require.True(p.t, ok, "the server has ended the connection")
	return response
}

// translate sends a request in the nearest version that the server offers, because Kafka has dropped old versions that MetaQ still serves.
// The request and the response keep only the fields of the original version.
func (p *peer) translate(original kmsg.Request) kmsg.Response {
	version, offered := original.GetVersion(), p.offers[kmsg.Key(original.Key())]
	request := kmsg.RequestForKey(original.Key())
	request.SetVersion(version)
	require.NoError(p.t, request.ReadFrom(original.AppendTo(nil)))
	request.SetVersion(min(max(version, offered.MinVersion), offered.MaxVersion))
	if request.GetVersion() == version {
		return p.exchange(original)
	}
	upgrade(request, version)
	got := p.exchange(request)
	if got == nil {
		return nil
	}
	downgrade(got, version)
	response := original.ResponseKind()
	require.NoError(p.t, response.ReadFrom(got.AppendTo(nil)))
	return response
}

// upgrade sets the fields that an old version of a request implies.
func upgrade(request kmsg.Request, from int16) {
	if r, ok := request.(*kmsg.OffsetCommitRequest); ok && from < 2 {
		r.RetentionTimeMillis = -1
	}
}

// downgrade gives a response an old version, and sets the fields that only that version has.
func downgrade(response kmsg.Response, to int16) {
	response.SetVersion(to)
	if r, ok := response.(*kmsg.DescribeConfigsResponse); ok && to == 0 {
		for _, resource := range r.Resources {
			for i, c := range resource.Configs {
				resource.Configs[i].IsDefault = c.Source != kmsg.ConfigSourceDynamicTopicConfig
			}
		}
	}
}

// awaitChanges returns when the server has applied all earlier changes of topics. Kafka shows a change before it has told its partitions and
// its coordinator, so only the second of two further changes proves that.
func (p *peer) awaitChanges() {
	for i := 0; i < 2 && p.barrierTopic != ""; i++ {
		p.barriers++
		value := strconv.Itoa(1<<30 + p.barriers)
		ask[*kmsg.IncrementalAlterConfigsResponse](p, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: p.barrierTopic,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.bytes", Value: &value}},
		}}}, 1)
		for shown, end := "", time.Now().Add(time.Minute); shown != value; { // the change takes about as long as a request
			require.True(p.t, time.Now().Before(end), "Kafka does not apply a change")
			configs := ask[*kmsg.DescribeConfigsResponse](p, &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: p.barrierTopic, ConfigNames: []string{"retention.bytes"},
			}}}, 1).Resources[0].Configs
			if len(configs) > 0 {
				shown = kafkatest.Text(configs[0].Value)
			}
		}
	}
}

// A player sends one sequence to one server. Its choices depend only on the seed and on responses that both servers give alike.
type player struct {
	*rand.Rand
	peer    *peer
	offered versions // by MetaQ
	prefix  string   // of the sequence's topics and groups
	version int16    // of the request that is being made

	topicIDs map[string][16]byte
	symbols  map[any]string // for the values that a server chooses, such as the IDs of topics and members
	members  map[string]*member
	producer producer
	txn      *transactional  // nil unless the sequence is about transactions
	joining  map[string]bool // the groups whose last JoinGroup has not succeeded
	events   map[string]bool // see situation
	fetched  int64           // the offset of the last fetch
}

// A step is a request with its response.
type step struct {
	Request string `json:"request"` // name and version
	Fields  fields `json:"fields"`
	shown   string // the whole request
}

func play(p *peer, offered versions, seed uint64) (steps []step) {
	s := &player{
		Rand: rand.New(rand.NewPCG(seed, 0)), peer: p, offered: offered, prefix: fmt.Sprintf("s%d.", seed),
		topicIDs: map[string][16]byte{}, symbols: map[any]string{}, members: map[string]*member{},
		joining: map[string]bool{}, events: map[string]bool{},
	}
	if seed >= firstTransactionSeed {
		s.txn = &transactional{raisesEpoch: s.oneIn(2)}
	}
	for len(steps) < stepsOfSequence {
		g := s.nextGenerator(len(steps))
		offer, ok := offered[g.key]
		if !ok {
			continue
		}
		first := max(offer.MinVersion, g.minVersion)
		s.version = first + int16(s.IntN(int(offer.MaxVersion-first)+1))
		if request := g.make(s); request != nil {
			request.SetVersion(s.version)
			steps = append(steps, s.send(request, g.changesTopics))
		}
	}
	s.cleanUp()
	return steps
}

// nextGenerator begins with a topic, and favours one subject in each sequence, so that its requests meet each other.
func (s *player) nextGenerator(step int) *generator {
	if step == 0 {
		return &generators[0]
	}
	for s.txn != nil {
		if g := &transactionGenerators[s.IntN(len(transactionGenerators))]; s.IntN(20) < g.weight {
			return g
		}
	}
	subject := subjects[int(s.prefix[len(s.prefix)-2])%len(subjects)]
	for {
		g := &generators[s.IntN(len(generators))]
		if weight := g.weight; s.IntN(40) < weight || g.subject == subject && s.IntN(10) < weight {
			return g
		}
	}
}

func (s *player) send(request kmsg.Request, changesTopics bool) step {
	send := s.peer.translate
	if s.txn != nil {
		send = s.sendInTransaction
	}
	situation := s.situation()
	response := send(request)
	if changesTopics {
		s.peer.awaitChanges()
		s.readTopicIDs()
	}
	s.learn(request, response)
	return step{fmt.Sprintf("%s v%d", kmsg.NameForKey(request.Key()), s.version), s.flatten(response), s.show(request) + situation}
}

// situation names the earlier events that explain a known difference.
func (s *player) situation() (text string) {
	if s.txn != nil {
		text += ", with transactions"
	}
	if len(s.joining) > 0 {
		text += ", after an unfinished join"
	}
	for _, event := range slices.Sorted(maps.Keys(s.events)) {
		text += ", after " + event
	}
	return text
}

// readTopicIDs keeps the ID of a deleted topic, which later requests then name.
func (s *player) readTopicIDs() {
	request := kmsg.NewPtrMetadataRequest()
	for _, name := range topicNames {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: new(s.prefix + name)})
	}
	response := ask[*kmsg.MetadataResponse](s.peer, request, 12)
	s.symbols[response.ControllerID] = "the broker"
	for _, t := range response.Topics {
		if t.ErrorCode == 0 && s.topicIDs[*t.Topic] != t.TopicID {
			previous := s.symbols[s.topicIDs[*t.Topic]]
			s.topicIDs[*t.Topic], s.symbols[t.TopicID] = t.TopicID, "ID of "+(*t.Topic)[len(s.prefix):]
			if previous != "" {
				s.symbols[t.TopicID] = previous + "'"
			}
		}
	}
}

// cleanUp deletes what the sequence has made, so that the requests that list all topics or groups stay cheap.
func (s *player) cleanUp() {
	topics, groups := &kmsg.DeleteTopicsRequest{TimeoutMillis: timeout}, &kmsg.DeleteGroupsRequest{}
	for _, name := range topicNames {
		topics.TopicNames = append(topics.TopicNames, s.prefix+name)
	}
	for _, name := range groupNames {
		group := s.prefix + name
		if m := s.members[group]; m != nil && m.modern {
			ask[kmsg.Response](s.peer, &kmsg.ConsumerGroupHeartbeatRequest{Group: group, MemberID: m.id, MemberEpoch: -1, RebalanceTimeoutMillis: -1}, 1)
		} else if m != nil {
			ask[kmsg.Response](s.peer, &kmsg.LeaveGroupRequest{Group: group, MemberID: m.id}, 2)
		}
		groups.Groups = append(groups.Groups, group)
	}
	ask[kmsg.Response](s.peer, groups, 2)
	ask[kmsg.Response](s.peer, topics, 5)
}

func pick[T any](s *player, choices ...T) T { return choices[s.IntN(len(choices))] }

func (s *player) oneIn(n int) bool { return s.IntN(n) == 0 }

// mostly returns the valid value, and now and then a wrong one.
func mostly[T any](s *player, valid T, wrong ...T) T {
	if s.oneIn(12) {
		return pick(s, wrong...)
	}
	return valid
}

// add appends an element with the protocol's defaults.
func add[T any, P interface {
	*T
	Default()
}](list *[]T) *T {
	*list = append(*list, *new(T))
	element := &(*list)[len(*list)-1]
	P(element).Default()
	return element
}
