package amqporacle

import (
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/broker"
	metaqserver "github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/testing/testcluster"
)

// startMetaQ returns the addresses for the two connections. In a cluster, they are those of two nodes that do not lead the control shard.
func startMetaQ(t *testing.T, size int) [2]string {
	var nodes testcluster.Cluster
	folder := t.TempDir() // before the nodes, so that it is deleted after they have stopped
	for range size {
		nodes = append(nodes, testcluster.NewNode(t))
	}
	for i, n := range nodes {
		n.Start(t.Context(), testcluster.Config{
			Settings: map[string]string{
				"data": fmt.Sprint(folder, "/", i), "segment-bytes": "16MiB", "disk-stop-use": "100", "disk-max-use": "100", "durability": "async",
				"shards": fmt.Sprint(size),
			},
			Join: nodes, AMQP: true, Configure: func(o *metaqserver.Options) {
				o.Log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
			},
		})
	}
	var brokers []*broker.Broker
	for _, n := range nodes {
		brokers = append(brokers, n.WaitOpen().Broker())
	}
	if size > 1 {
		require.NoError(t, nodes.WaitHealthy())
		testcluster.WaitPreferredLeaders(t, nodes[0].Addr(), size)
	}
	var addresses []string
	for i, n := range nodes {
		if size == 1 || !brokers[i].Leader().Here {
			addresses = append(addresses, n.AMQPAddr())
		}
	}
	return [2]string{addresses[0], addresses[len(addresses)-1]}
}

// metaQ plays one sequence, until its answer is not that of RabbitMQ.
type metaQ struct {
	addresses [2]string
	want      []step
	differs   string // as [diff] writes it
}

func (m *metaQ) address(connection int) string { return m.addresses[connection] }

// settle observes until the answer is RabbitMQ's, or cannot become that. No method waits for MetaQ's consumers, so a missing delivery
// shows when the patience ends, and a surplus one at the latest in the next step.
func (m *metaQ) settle(p *player, request string) (answer []string, goOn bool) {
	if len(p.steps) >= len(m.want) || m.want[len(p.steps)].Request != request {
		m.differs = "the recording has another request, and has to be renewed"
		return nil, false
	}
	want, end := m.want[len(p.steps)].Answer, time.Now().Add(*patience)
	if p.theme.cascades {
		p.observe()
	}
	for pause := time.Duration(0); period.Sleep(p.t.Context(), pause); pause = pause*2 + time.Millisecond/4 {
		if answer = p.observe(); slices.Equal(answer, want) {
			m.differs = ""
			return answer, true
		}
		m.differs = diff(p.theme.name+" "+request, want, answer)
		if len(without(answer[:len(answer)-1], want)) > 0 || knownDifference(m.differs) != nil || time.Now().After(end) {
			break
		}
	}
	return answer, false
}

// diff writes a request, then the lines that only RabbitMQ has after "-", and then those that only MetaQ has after "+".
func diff(request string, want, got []string) string {
	missing, surplus := without(want, got), without(got, want)
	if len(missing)+len(surplus) == 0 { // the order differs
		missing, surplus = want, got
	}
	return strings.Join(slices.Insert(missing, 0, request), "\n- ") + strings.Join(slices.Insert(surplus, 0, ""), "\n+ ")
}

func without(lines, others []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return slices.Contains(others, line) })
}
