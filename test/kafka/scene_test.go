//go:build kafka

package kafka_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

// A scene is a client with a topic of its own.
type scene struct {
	*testing.T
	kind
	server     *server
	client     client
	settings   []string // of all calls
	topic      string
	partitions int
	written    int // for each partition, by write
}

func newScene(t *testing.T, s *server, k kind, c client) *scene {
	return &scene{T: t, kind: k, server: s, client: c, topic: strings.NewReplacer("/", ".", "=", "-").Replace(t.Name())}
}

// try does a call, and fails the test if there is no answer.
func (s *scene) try(verb string, settings []string, args ...string) (result string, err error) {
	s.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		result, err = s.client(s.Context(), call{verb, slices.Concat(s.settings, settings), s.topic, args, func(string, string) {}})
	}()
	s.await(done, verb)
	return result, err
}

func (s *scene) await(done <-chan struct{}, what string) {
	s.Helper()
	select {
	case <-done:
	case <-time.After(patience):
		s.Fatalf("%s does not end", what)
	}
}

func (s *scene) do(verb string, settings []string, args ...string) string {
	s.Helper()
	result, err := s.try(verb, settings, args...)
	require.NoError(s, err)
	return result
}

// prepare creates the topic without the client under test.
func (s *scene) prepare(partitions int) {
	s.partitions = partitions
	eventually(s.T, func(ctx context.Context) error {
		if _, err := s.server.admin.CreateTopic(ctx, int32(partitions), -1, nil, s.topic); !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		return nil
	})
	s.awaitEnds(0)
}

// awaitEnds returns the end offsets once all partitions have so many records.
func (s *scene) awaitEnds(least int) (ends []int64) {
	s.Helper()
	eventually(s.T, func(ctx context.Context) error {
		listed, err := s.server.admin.ListEndOffsets(ctx, s.topic)
		if err := errors.Join(err, listed.Error()); err != nil {
			return err
		}
		ends = nil
		for p := range int32(len(listed[s.topic])) {
			ends = append(ends, listed[s.topic][p].Offset)
		}
		if len(ends) != s.partitions || slices.Min(ends) < int64(least) {
			return fmt.Errorf("the ends are %v, not %d of at least %d", ends, s.partitions, least)
		}
		return nil
	})
	return ends
}

// numbered returns count records for each partition, which are worth compressing.
func (s *scene) numbered(first, count int) (records []record) {
	for p := range int32(s.partitions) {
		for i := first; i < first+count; i++ {
			key := fmt.Sprintf("key-%d-%d", p, i)
			records = append(records, record{partition: p, offset: int64(i), key: []byte(key), value: []byte(strings.Repeat(key, 10))})
		}
	}
	return records
}

func texts(records []record) (list []string) {
	for _, r := range records {
		list = append(list, r.String())
	}
	return list
}

// write adds records without the client under test.
func (s *scene) write(records []record) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	defer cancel()
	require.NoError(s, franzProduce(ctx, s.server.franz, call{topic: s.topic, args: texts(records)}))
	s.written += len(records) / s.partitions
}

// read returns the records before the ends, by partition and then in the order of their arrival.
func (s *scene) read(ends []int64) []record {
	s.Helper()
	m := s.consume()
	s.until(func() error {
		for p, end := range ends {
			if end > 0 && !slices.ContainsFunc(m.records, func(r record) bool { return int(r.partition) == p && r.offset == end-1 }) {
				return fmt.Errorf("partition %d is not read up to %d; there are %d records", p, end, len(m.records))
			}
		}
		return nil
	}, m)
	m.close()
	return m.sorted()
}

// A consumer has what a running call has reported.
type consumer struct {
	settings []string
	close    func()

	mu      sync.Mutex
	owned   map[string]bool
	revoked int
	records []record
	ended   error
}

func (s *scene) consume(settings ...string) *consumer {
	m := &consumer{settings: settings, owned: map[string]bool{}}
	ctx, cancel := context.WithCancel(s.Context())
	done := make(chan struct{})
	var err error
	go func() {
		defer close(done)
		settings = slices.Concat(s.settings, settings, []string{"auto.offset.reset=earliest"})
		_, err = s.client(ctx, call{"consume", settings, s.topic, []string{strconv.Itoa(s.partitions)}, m.report})
		m.mu.Lock()
		defer m.mu.Unlock()
		m.ended = errors.Join(errors.New("the consumer has ended"), err)
	}()
	m.close = func() {
		s.Helper()
		cancel()
		s.await(done, "the consumer")
		require.NoError(s, err)
	}
	return m
}

func (m *consumer) report(kind, text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch kind {
	case "assigned":
		m.owned[text] = true
	case "revoked":
		delete(m.owned, text)
		m.revoked++
	default:
		m.records = append(m.records, parseRecord(text))
	}
}

func (m *consumer) sorted() []record {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.SortedStableFunc(slices.Values(m.records), func(a, b record) int { return int(a.partition - b.partition) })
}

func (m *consumer) state() (owned []string, revoked int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.owned)), m.revoked
}

// until waits for check, which may read the fields of the consumers. It fails as soon as one of them ends.
func (s *scene) until(check func() error, consumers ...*consumer) {
	s.Helper()
	var ended error
	eventually(s.T, func(context.Context) error {
		for _, m := range consumers {
			m.mu.Lock()
			defer m.mu.Unlock()
			if ended = m.ended; ended != nil {
				return nil
			}
		}
		return check()
	})
	require.NoError(s, ended)
}

// awaitShares waits until each partition has one owner, and all members own equally many. It then checks the protocol of their group.
func (s *scene) awaitShares(members ...*consumer) {
	s.Helper()
	s.until(func() error {
		all := map[string]bool{}
		for i, m := range members {
			maps.Copy(all, m.owned)
			if len(m.owned) != s.partitions/len(members) {
				return fmt.Errorf("member %d of %d owns %v", i+1, len(members), m.owned)
			}
		}
		if len(all) != s.partitions {
			return fmt.Errorf("only %v are owned", all)
		}
		return nil
	}, members...)
	s.requireProtocol(members...)
}

// requireProtocol expects the protocol and the assignor that the members have asked for, because a client may silently fall back to others.
func (s *scene) requireProtocol(members ...*consumer) {
	s.Helper()
	asked := map[string]string{}
	for _, setting := range members[0].settings {
		name, value, _ := strings.Cut(setting, "=")
		asked[name] = value
	}
	var g groupState
	s.until(func() (err error) {
		if g, err = s.describeGroup(); err == nil && g.state != "Stable" { // only then a classic group names its assignor
			err = fmt.Errorf("the group is %+v", g)
		}
		return err
	}, members...)
	require.Equal(s, cmp.Or(asked["group.protocol"], "classic"), g.protocol)
	require.Equal(s, cmp.Or(s.assignor, asked["partition.assignment.strategy"], asked["group.remote.assignor"], "uniform"), g.assignor)
}

type groupState struct {
	protocol, assignor, state string
	members                   int
}

// describeGroup describes the scene's group. Each protocol has its own request for that, which does not find the groups of the other.
func (s *scene) describeGroup() (groupState, error) {
	described, err := s.server.admin.DescribeConsumerGroups(s.Context(), s.topic)
	if g := described[s.topic]; err != nil || !errors.Is(g.Err, kerr.GroupIDNotFound) {
		return groupState{"consumer", g.AssignorName, g.State, len(g.Members)}, errors.Join(err, g.Err)
	}
	classic, err := s.server.admin.DescribeGroups(s.Context(), s.topic)
	g := classic[s.topic]
	return groupState{"classic", g.Protocol, g.State, len(g.Members)}, errors.Join(err, g.Err)
}

// feed writes records, and waits until the group has committed them. The group has the name of the topic.
func (s *scene) feed(members ...*consumer) {
	s.Helper()
	s.write(s.numbered(s.written, wave))
	s.awaitCommits(members...)
}

func (s *scene) awaitCommits(members ...*consumer) {
	s.Helper()
	s.until(func() error {
		received := 0
		for _, m := range members {
			received += len(m.records)
		}
		committed, err := s.server.admin.FetchOffsets(s.Context(), s.topic)
		for p := range int32(s.partitions) {
			if at := committed[s.topic][p].At; err == nil && at != int64(s.written) {
				err = fmt.Errorf("partition %d is committed at %d, not %d; the members have %d records", p, at, s.written, received)
			}
		}
		return err
	}, members...)
}
