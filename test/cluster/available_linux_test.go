package cluster_test

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/spooling"
)

// spoolBacklog is enough messages of 1 KiB for a kill to strike while they are delivered.
const spoolBacklog = 60_000

// TestAvailableTopicsTakeSendsOnBothSides has a Java producer with default settings on each side of a partition. Neither reaches the other side.
func TestAvailableTopicsTakeSendsOnBothSides(t *testing.T) {
	if !long {
		t.Skip("part of the long run: set METAQ_FAILOVERS")
	}
	if os.Getenv("METAQ_JAVA_CLASSPATH") == "" {
		missing(t, "METAQ_JAVA_CLASSPATH")
	}
	if os.Getenv(insideVariable) == "" {
		repeatInNamespace(t)
		return
	}
	g := bridgedGroup(t).form(3, "--allow-anonymous")
	alone, others := g[0], g[1:]
	admin := func(args ...string) {
		eventually(t, func() error { _, err := alone.askInside(args...); return err })
	}
	admin("topic", "create", topic, "--queues", "2", "--attribute", "consistency=available")
	admin("topic", "create", "strict", "--queues", "1")
	var acked sync.Map // bodies
	minority, majority := javaBeside(alone, g), javaBeside(others[0], g)
	for _, send := range []javaSend{minority, majority} {
		eventually(t, func() error { return send(topic, []byte("before")) })
		eventually(t, func() error { return send("strict", []byte("before")) })
	}

	alone.isolate("drop", others)
	cut := time.Now()
	alone.awaitRefusal()
	var sides sync.WaitGroup
	sides.Go(func() { sendUntilSteady(t, "minority", minority, "SLAVE_NOT_AVAILABLE", cut, &acked) })
	sides.Go(func() { sendUntilSteady(t, "majority", majority, "<nil>", cut, &acked) })
	sides.Wait()
	require.ErrorContains(t, minority("strict", []byte("refused")), "Exception")
	fillSpool(alone, &acked)
	require.Equal(t, []string{alone.address}, others[0].spools().Unreported)
	kept := alone.spools().Partitions[0].Kept

	g.heal()
	delivered := func(n *node) int64 {
		if list := n.spools().Partitions; len(list) > 0 {
			return list[0].Delivered
		}
		return 0
	}
	eventually(t, func() error { return errorUnless(delivered(others[0]) > 0, "nothing is delivered") })
	alone.kill()
	others[0].awaitLeaders()
	atKill := delivered(others[0])
	t.Logf("the node was killed with %d of %d messages delivered", atKill, kept)
	require.Less(t, atKill, kept)
	alone.start(g.join(), "--allow-anonymous")
	eventually(t, func() error { return errorUnless(delivered(others[0]) > atKill, "the delivery does not go on") })
	others[1].kill()
	t.Logf("a leader was killed with %d delivered", delivered(others[0]))
	others[1].start(g.join(), "--allow-anonymous")
	g.awaitWhole()
	eventually(t, func() error { return errorUnless(delivered(others[0]) == kept, "messages still wait") })
	requireStoredOnce(alone, &acked)
	out, err := alone.askInside("cluster", "spools")
	require.NoError(t, err)
	require.Contains(t, out, fmt.Sprint(kept))
	t.Log("\n" + out)
}

func errorUnless(ok bool, text string) error {
	if ok {
		return nil
	}
	return errors.New(text)
}

// askInside is ask from the node's own address.
func (n *node) askInside(args ...string) (string, error) {
	out, err := command(n.t.Context(), n.program[0], slices.Concat(n.program[1:], args, []string{"--server", n.address})...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, out)
	}
	return string(out), err
}

// spools is the node's report; empty if there is no answer.
func (n *node) spools() (r spooling.Report) {
	_ = (&apiclient.Client{Address: n.address, Timeout: limit}).Do(n.t.Context(), http.MethodGet, "/cluster/spools", nil, &r)
	return r
}

// javaSend sends one message at a time. Any status but SEND_OK is its error.
type javaSend func(topic string, body []byte) error

// javaBeside starts a producer in the namespace of a node, with all nodes as its name servers.
func javaBeside(n *node, g group) javaSend {
	cmd := command(n.t.Context(), n.program[0], n.program[1], "java", "-Xmx200m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Duser.home="+n.dir,
		"-cp", os.Getenv("METAQ_JAVA_CLASSPATH"), "metaq.interop.SendDriver")
	cmd.Env = append(cmd.Env, "NAMESRV_ADDR="+g.addresses())
	in, inErr := cmd.StdinPipe()
	out, err := cmd.StdoutPipe()
	require.NoError(n.t, errors.Join(inErr, err, cmd.Start()))
	n.t.Cleanup(func() { cmd.Wait() })
	lines := bufio.NewScanner(out)
	return func(topic string, body []byte) error {
		if err := json.NewEncoder(in).Encode(map[string]any{"call": 1, "op": "send", "message": map[string]any{"topic": topic, "body": body}}); err != nil {
			return err
		}
		for lines.Scan() {
			var answer struct {
				Call  int
				Error string
			}
			if json.Unmarshal(lines.Bytes(), &answer) == nil && answer.Call == 1 { // other lines are the log of the client
				return errorUnless(answer.Error == "", answer.Error)
			}
		}
		return errors.New("the Java client has ended")
	}
}

// sendUntilSteady sends until 300 messages in a row have the wanted answer. Those before may fail: the producer's route is from before the partition.
func sendUntilSteady(t *testing.T, side string, send javaSend, want string, cut time.Time, acked *sync.Map) {
	const steady = 300
	since := time.Now()
	for i, row := 0, 0; row < steady; i++ {
		body := fmt.Sprint(side, "/", i)
		answer := fmt.Sprint(send(topic, []byte(body)))
		row++
		if answer == want {
			acked.Store(body, true)
		} else {
			row, since = 0, time.Now()
			if time.Since(cut) > limit {
				t.Errorf("the %s still gets %s", side, answer)
				return
			}
		}
	}
	t.Logf("%s: every send is answered with %s from %v after the cut on, in %v each", side, want, since.Sub(cut).Round(time.Second), time.Since(since)/steady)
}

// fillSpool sends with the Go client, which knows only the node that is cut off.
func fillSpool(n *node, acked *sync.Map) {
	c, err := client.New(n.address)
	require.NoError(n.t, err)
	defer c.Close()
	p, err := c.Producer()
	require.NoError(n.t, err)
	var answered sync.WaitGroup
	var spooled atomic.Int64
	began := time.Now()
	for i := range spoolBacklog {
		body := fmt.Sprintf("%-1024s", fmt.Sprint("go/", i))
		answered.Add(1)
		p.SendAsync(n.t.Context(), &client.Message{Topic: topic, Body: []byte(body)}, func(sent client.Sent, err error) {
			defer answered.Done()
			if err == nil && sent.Spooled {
				spooled.Add(1)
				acked.Store(strings.TrimSpace(body), true)
			}
		})
	}
	answered.Wait()
	require.EqualValues(n.t, spoolBacklog, spooled.Load())
	n.t.Logf("%d messages of 1 KiB were spooled in %v", spoolBacklog, time.Since(began).Round(time.Millisecond))
}

func requireStoredOnce(n *node, acked *sync.Map) {
	n.lead()
	stored, count := map[string]int{}, 0
	for _, body := range n.read(topic) {
		stored[strings.TrimSpace(body)]++
	}
	for body := range acked.Range {
		count++
		require.Equal(n.t, 1, stored[body.(string)], body)
	}
	for _, body := range n.read("strict") {
		require.NotEqual(n.t, "refused", body)
	}
	n.t.Logf("%d acknowledged messages are stored once", count)
}
