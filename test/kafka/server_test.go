//go:build kafka

package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/tools/localcluster"
)

// patience bounds each wait. It outlasts a group's session of 45 s.
const patience = 100 * time.Second

// probe is a topic with a partition on each shard, whose metadata shows the state of a cluster.
const probe = "probe"

// A server is MetaQ or Apache Kafka.
type server struct {
	brokers string // with commas
	nodes   localcluster.Cluster
	franz   *kgo.Client
	admin   *kadm.Client

	// A kill holds faults until the cluster is whole again.
	faults     sync.RWMutex
	kills      int
	controller int // how many of the kills have hit it
}

// poll returns nil as soon as try does, and otherwise its last error.
func poll(try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for tick := time.Tick(100 * time.Millisecond); ; {
		err := try(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return err
		}
	}
}

func eventually(t *testing.T, try func(context.Context) error) {
	t.Helper()
	require.NoError(t, poll(try))
}

func showLog(t *testing.T, of, log string) {
	if t.Failed() {
		t.Logf("the log of %s ends with:\n%s", of, log[max(0, len(log)-6000):])
	}
}

func longOnly(t *testing.T) {
	if testing.Short() {
		t.Skip("only in the long form")
	}
}

func writeFile(t *testing.T, content string) string {
	name := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(name, []byte(content), 0o600))
	return name
}

func startMetaQ(t *testing.T, size int, env []string, flags ...string) *server {
	// The port stays over restarts. In a cluster each node has an IP address of its own.
	port := "0"
	if size > 1 {
		_, port, _ = net.SplitHostPort(must(localcluster.FreeAddresses(1))[0])
	}
	nodes, err := localcluster.New(size, localcluster.Node{
		Program: []string{os.Getenv("METAQ_BIN")}, Dir: t.TempDir(), Env: env, Args: append(flags, "--kafka-port", port),
	})
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.NoError(t, nodes.Start(ctx))
	s := &server{nodes: nodes}
	t.Cleanup(func() {
		s.faults.Lock()
		defer s.faults.Unlock()
		for _, n := range nodes {
			if err := n.CheckRunning(); err != nil {
				t.Error(err)
			}
			n.Kill()
			showLog(t, n.Ready.Addresses["kafka"], n.Log())
		}
	})
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.Ready.Addresses["kafka"])
	}
	s.connect(t, addresses...)
	if size > 1 {
		eventually(t, func(ctx context.Context) error { return s.awaitShards(ctx, size) })
	}
	return s
}

// request calls the HTTP API of MetaQ while no node is down.
func (s *server) request(t *testing.T, method, path string, in any) {
	s.faults.RLock()
	defer s.faults.RUnlock()
	api := &apiclient.Client{Address: s.nodes[0].Ready.Addresses["nameserver"]}
	require.NoError(t, api.Do(t.Context(), method, path, in, nil))
}

// awaitShards creates the probe once there is a shard for each node to lead.
func (s *server) awaitShards(ctx context.Context, size int) error {
	_, _ = s.admin.CreateTopic(ctx, int32(size), -1, nil, probe) // the metadata tells whether it has worked
	state, err := s.state(ctx)
	if err == nil && len(state.leaders) < size {
		_, _ = s.admin.DeleteTopic(ctx, probe)
		err = fmt.Errorf("only %v lead", state.leaders)
	}
	return err
}

func startKafka(t *testing.T, properties ...string) *server {
	dir, addresses := t.TempDir(), must(localcluster.FreeAddresses(2))
	// One node needs the replication factor of 1, and is quicker with one partition of offsets.
	file := writeFile(t, fmt.Sprintf(`process.roles=broker,controller
node.id=1
controller.quorum.voters=1@%[2]s
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://%[1]s,CONTROLLER://%[2]s
advertised.listeners=PLAINTEXT://%[1]s
log.dirs=%[3]s/data
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
`, addresses[0], addresses[1], dir)+strings.Join(properties, "\n"))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	format := startJava(t, "kafka.tools.StorageTool", "format", "-t", "bWV0YXEta2Fma2EtdGVzdA", "-c", file)
	status, err := format.Wait(ctx)
	require.NoError(t, err)
	require.Zero(t, status)
	startJava(t, "kafka.Kafka", file)
	s := &server{}
	s.connect(t, addresses[0])
	eventually(t, func(ctx context.Context) error { return s.admin.FindGroupCoordinators(ctx, probe).Error() })
	return s
}

// startJava runs a class of Kafka.
func startJava(t *testing.T, class string, args ...string) *localcluster.Process {
	line := java("kafka", class, args...)
	p, err := localcluster.StartProcess(localcluster.Command(context.Background(), line[0], line[1:]...), filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	t.Cleanup(func() {
		p.Kill()
		showLog(t, class, p.Log())
	})
	return p
}

func (s *server) connect(t *testing.T, addresses ...string) {
	s.brokers = strings.Join(addresses, ",")
	// Kafka serves batches as they were written, and KafkaJS cannot read the default, snappy.
	s.franz = must(kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression())))
	s.admin = kadm.NewClient(s.franz)
	t.Cleanup(func() {
		s.faults.Lock()
		defer s.faults.Unlock()
		s.franz.Close()
	})
}

// clusterState has the addresses of nodes.
type clusterState struct {
	controller string
	leaders    []string
	whole      bool // all copies are in sync
}

// state fails while a shard has no leader.
func (s *server) state(ctx context.Context) (clusterState, error) {
	request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(probe)}}}
	answer, err := request.RequestWith(ctx, s.franz)
	if err != nil {
		return clusterState{}, err
	}
	addresses := map[int32]string{}
	for _, b := range answer.Brokers {
		addresses[b.NodeID] = net.JoinHostPort(b.Host, fmt.Sprint(b.Port))
	}
	state := clusterState{controller: addresses[answer.ControllerID], whole: len(addresses) == len(s.nodes)}
	err = kerr.ErrorForCode(answer.Topics[0].ErrorCode)
	for _, p := range answer.Topics[0].Partitions {
		err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
		state.leaders, state.whole = append(state.leaders, addresses[p.Leader]), state.whole && len(p.ISR) == len(s.nodes)
	}
	slices.Sort(state.leaders)
	state.leaders = slices.Compact(state.leaders)
	if state.controller == "" {
		err = errors.Join(err, errors.New("there is no controller"))
	}
	return state, err
}

func (s *server) faulty() bool { return len(s.nodes) > 1 }

// killLeader does nothing unless the server is a cluster. It returns right after the kill, so that the caller's next step meets the
// election. Every other victim is the controller, which also coordinates the groups.
func (s *server) killLeader(t *testing.T) {
	if !s.faulty() {
		return
	}
	s.faults.Lock()
	var state clusterState
	err := poll(func(ctx context.Context) (err error) {
		if state, err = s.state(ctx); err == nil && !state.whole {
			err = errors.New("a copy is not in sync")
		}
		return err
	})
	if err != nil {
		s.faults.Unlock()
		t.Fatal(err)
	}
	victim := state.controller
	if i := slices.IndexFunc(state.leaders, func(a string) bool { return a != victim }); i >= 0 && s.kills%2 == 1 {
		victim = state.leaders[i]
	} else {
		s.controller++
	}
	s.kills++
	n := s.nodes[slices.Index(strings.Split(s.brokers, ","), victim)]
	n.Kill()
	restarted := make(chan error, 1)
	t.Cleanup(func() { require.NoError(t, <-restarted) })
	go func() {
		defer s.faults.Unlock()
		restarted <- s.restart(n, victim)
	}()
}

// restart starts a killed node when the others have taken its place.
func (s *server) restart(n *localcluster.Node, address string) error {
	replaced := poll(func(ctx context.Context) error {
		state, err := s.state(ctx)
		if err == nil && (state.controller == address || slices.Contains(state.leaders, address)) {
			err = errors.New("the killed node still leads")
		}
		return err
	})
	if err := n.Start(); err != nil {
		return err
	}
	return errors.Join(replaced, poll(n.AwaitReady))
}
