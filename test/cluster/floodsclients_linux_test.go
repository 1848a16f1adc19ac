//go:build floods

package cluster_test

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const senders = 32

// sendFunc sends a message synchronously.
type sendFunc func(topic string, body []byte) error

// producer is a client with default settings.
type producer struct {
	name    string
	start   func(t testing.TB, g group, topic string) sendFunc
	refusal string // what its error says of a refusal
	retries bool
}

var producers = []producer{
	{"java-4.9", driver(javaDriver("java4")...), "CODE: 14", true},
	{"java-5.5", driver(javaDriver("java5")...), "CODE: 14", true},
	{"apache-go", driver(built("apache-sender")), "CODE: 14", true},
	{"grpc-java", driver(built("grpc/java/driver")), "TooManyRequestsException", true},
	{"http", startHTTPSender, "429 Too Many Requests", false},
	{"metaq-go", driver(built("sender")), "ErrBusy", true},
	{"metaq-go-e55e5b8", driver(built("previous/sender")), "ErrBusy", true},
}

func javaDriver(module string) []string {
	dir := filepath.Join(os.Getenv("METAQ_INTEROP"), module, "target")
	return []string{"java", "-Xmx400m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", dir + "/classes:" + dir + "/lib/*", "metaq.interop.SendDriver"}
}

// startDriver runs a program that executes the commands of test/interop/grpc. delivered gets the bodies that its listeners report.
func startDriver(t testing.TB, g group, program []string, delivered func(body string)) (call func(object) error) {
	cmd, home := command(t.Context(), program[0], program[1:]...), t.TempDir()
	cmd.Env = append(cmd.Env, "NAMESRV_ADDR="+g.addresses(), "HOME="+home, "JAVA_TOOL_OPTIONS=-Duser.home="+home)
	in, inErr := cmd.StdinPipe()
	out, err := cmd.StdoutPipe()
	require.NoError(t, errors.Join(inErr, err, cmd.Start()))
	var calls sync.Map // of chan string, by number
	var number atomic.Int64
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			var answer struct {
				Call     int64
				Error    string
				Messages []struct{ Body []byte }
			}
			json.Unmarshal(lines.Bytes(), &answer) // other lines are the log of the client
			for _, m := range answer.Messages {
				delivered(string(m.Body))
			}
			if waiting, ok := calls.LoadAndDelete(answer.Call); ok {
				waiting.(chan string) <- answer.Error
			}
		}
		cmd.Wait()
	}()
	t.Cleanup(func() { <-ended })
	return func(c object) error {
		answered := make(chan string, 1)
		c["call"], c["client"] = number.Add(1), "client"
		calls.Store(c["call"], answered)
		if err := json.NewEncoder(in).Encode(c); err != nil { // in one write
			return err
		}
		select {
		case text := <-answered:
			if text != "" {
				return errors.New(text)
			}
			return nil
		case <-ended:
			return fmt.Errorf("%s has ended: %v", program[0], cmd.ProcessState)
		}
	}
}

// driver starts the producer of a driver.
func driver(program ...string) func(testing.TB, group, string) sendFunc {
	return func(t testing.TB, g group, topic string) sendFunc {
		call := startDriver(t, g, program, nil)
		require.NoError(t, call(object{"op": "start", "kind": "producer", "endpoints": g.addresses(), "plain": true, "topic": topic, "filter": "*"}))
		return func(topic string, body []byte) error {
			return call(object{"op": "send", "message": object{"topic": topic, "body": body}})
		}
	}
}

// startHTTPSender sends to the nodes in turn.
func startHTTPSender(t testing.TB, g group, _ string) sendFunc {
	api := newAPIClient(t, "")
	api.client.Transport.(*http.Transport).MaxIdleConnsPerHost = senders
	var turn atomic.Int64
	return func(topic string, body []byte) error {
		_, err := api.send(t.Context(), g[int(turn.Add(1))%len(g)], topic, "", string(body))
		return err
	}
}

// withProducers runs a test for each client on one node and on three, with a topic of its own.
func withProducers[T runner[T]](t T, test func(t T, g group, p producer, topic string, send sendFunc)) {
	onOneNodeAndThree(t, func(t T, g group) {
		for i, p := range producers {
			t.Run(p.name, func(t T) {
				topic := fmt.Sprint("topic-", i)
				g[0].putTopicWith(topic, 4, nil)
				test(t, g, p, topic, p.start(t, g, topic))
			})
		}
	})
}

// push sends with all senders, and returns the rate after the warm-up, and all errors.
func push(send sendFunc, topic string, warmUp, measured time.Duration) (rate float64, errs []error) {
	var running sync.WaitGroup
	var mu sync.Mutex
	begin, body, acknowledged := time.Now().Add(warmUp), make([]byte, 100), 0
	for range senders {
		running.Go(func() {
			for time.Since(begin) < measured {
				err := send(topic, body)
				at := time.Since(begin)
				mu.Lock()
				if err != nil {
					errs = append(errs, err)
				} else if at >= 0 && at < measured {
					acknowledged++
				}
				mu.Unlock()
			}
		})
	}
	running.Wait()
	return float64(acknowledged) / measured.Seconds(), errs
}

func BenchmarkFloodLimits(b *testing.B) {
	printRow("32 senders, messages a second", "free", "limit", "measured", "of the limit", "errors")
	withProducers(b, func(b *testing.B, g group, p producer, topic string, send sendFunc) {
		require.NoError(b, send(topic, []byte("first")))
		free, errs := push(send, topic, 3*time.Second, 2*time.Second)
		require.Empty(b, errs[:min(len(errs), 1)], "without a limit")
		limit := max(int(free/10), 2*senders*len(g)) // below that, the senders at one shard would wait for a second, and be refused
		g[0].putTopicWith(topic, 4, attributes{"limit.messages": fmt.Sprint(limit)})
		const measured = 4 * time.Second
		rate, errs := push(send, topic, time.Second, measured) // the warm-up takes the burst
		printRow(fmt.Sprintf("nodes=%d %s", len(g), p.name), int(free), limit, int(rate), fmt.Sprintf("%.3f", rate/float64(limit)), len(errs))
		require.LessOrEqual(b, rate*measured.Seconds(), float64(limit)*(measured+time.Second).Seconds()+senders, "a limit saves up for one second")
		require.Empty(b, errs[:min(len(errs), 1)])
	})
}

// refusedSends is the sum over all nodes.
func (g group) refusedSends() (sum int) {
	t := g[0].t
	for _, n := range g {
		metrics, err := newAPIClient(t, "").request(t.Context(), n, http.MethodGet, "/metrics", nil)
		require.NoError(t, err)
		for line := range strings.Lines(string(metrics)) {
			if strings.HasPrefix(line, "metaq_refused_sends_total") {
				var count int
				_, err := fmt.Sscan(line[strings.LastIndexByte(line, ' '):], &count)
				require.NoError(t, err)
				sum += count
			}
		}
	}
	return sum
}

func TestFloodRefusals(t *testing.T) {
	printRow("One send that all shards refuse", "attempts", "took", "  error")
	withProducers(t, func(t *testing.T, g group, p producer, topic string, send sendFunc) {
		require.NoError(t, send(topic, []byte("first")))
		// A large message passes as debt, and its shard then refuses the topic's sends for minutes.
		g[0].putTopicWith(topic, 4, attributes{"limit.bytes": "1KiB"})
		api := newAPIClient(t, "")
		indebt := func(shard string) {
			eventually(t, func() error {
				_, err := api.send(t.Context(), g[0], topic, "queue=0&shard="+shard, strings.Repeat("x", 256<<10))
				if refused, ok := errors.AsType[*statusError](err); ok && refused.status == http.StatusTooManyRequests {
					return nil
				}
				return fmt.Errorf("shard %q does not refuse: %w", shard, err)
			})
		}
		shards := []string{""}
		if len(g) > 1 {
			shards = nil
			for _, s := range g[0].awaitLeaders() {
				shards = append(shards, s.Name)
			}
		}
		indebt(shards[0])
		if len(shards) > 1 && p.retries {
			before := g.refusedSends()
			for range 12 { // one for each queue
				require.NoError(t, send(topic, []byte("retried")), "while only one shard refuses")
			}
			require.Greater(t, g.refusedSends(), before)
		}
		for _, shard := range shards[1:] {
			indebt(shard)
		}
		before, begun := g.refusedSends(), time.Now()
		err := send(topic, []byte("refused"))
		took, attempts := time.Since(begun), g.refusedSends()-before
		printRow(fmt.Sprintf("nodes=%d %s", len(g), p.name), attempts, took.Round(time.Millisecond), "  "+p.refusal)
		require.ErrorContains(t, err, p.refusal)
		require.ErrorContains(t, err, "limit.bytes")
		require.Equal(t, p.retries, attempts > 1, "%d attempts", attempts)
	})
}
