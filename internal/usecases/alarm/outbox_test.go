package alarm

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/sample"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/alarm/notify"
)

// hook is a receiver that refuses while it is down, and rejects a message that says of the group "poison" that it fires.
type hook struct {
	got  chan string
	down atomic.Bool
}

func newHook(t *testing.T, s *Service, name string) *hook {
	h := &hook{got: make(chan string, 100)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var m notify.Message
		if json.NewDecoder(r.Body).Decode(&m) != nil || h.down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		if m.State == string(Firing) && slices.ContainsFunc(m.Alarms, func(a notify.Alarm) bool { return a.Subject == "poison" }) {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		h.got <- fmt.Sprint(m.State, " ", m.Kind, " ", len(m.Alarms))
	}))
	t.Cleanup(server.Close)
	require.NoError(t, s.SetReceiver(t.Context(), operator, Receiver{Name: name, Channel: notify.Webhook, Address: server.URL}))
	return h
}

// watching runs Lead or Alone with some samples, and then none.
func watching(t *testing.T, run func(context.Context, func(context.Context) *sample.Sample), samples ...*sample.Sample) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		run(ctx, func(ctx context.Context) (s *sample.Sample) {
			if len(samples) == 0 {
				<-ctx.Done()
				return nil
			}
			s, samples = samples[0], samples[1:]
			return s
		})
	})
	t.Cleanup(running.Wait)
	return func() { cancel(); running.Wait() }
}

func TestADeadReceiverBlocksAndLosesNothing(t *testing.T) {
	s := newService(t, vfs.NewMem())
	dead, live := newHook(t, s, "dead"), newHook(t, s, "live")
	dead.down.Store(true)
	require.NoError(t, s.SetRule(t.Context(), operator, Rule{Kind: Lag}))
	stop := watching(t, s.Lead, lagging("G", "H"), lagging(), lagging(), lagging())
	want := []string{"firing lag 2", "resolved lag 2"}
	require.Equal(t, want, []string{<-live.got, <-live.got})
	require.Eventually(t, func() bool {
		stored := s.load().backlogs()
		return len(stored) == 1 && stored[0].Waiting == 4 && s.current().backlogs()[0].Failures > 0
	}, time.Minute, time.Millisecond)
	require.ErrorContains(t, s.Test(t.Context(), operator, "dead"), "503")
	stop()

	repaired := newHook(t, s, "dead")
	watching(t, s.Lead, lagging())
	require.Equal(t, want, []string{<-repaired.got, <-repaired.got}, "from the next leader")
	require.Eventually(t, func() bool { return outbox.Len(s.records) == 0 }, time.Minute, time.Millisecond)
	require.Empty(t, live.got)
}

func TestARejectedNoticeStaysAndHoldsUpNoOther(t *testing.T) {
	w := newService(t, vfs.NewMem()).load()
	h := newHook(t, w.Service, "ops")
	require.NoError(t, w.SetRule(t.Context(), operator, Rule{Kind: Lag}))
	attempts := func() (got []string) { // as deliver makes them, without its pauses
		for q := w.queue("ops"); len(got) < 4; {
			group := w.next("ops", q)
			r, _ := w.receiver("ops")
			w.recordAttempt("ops", q, group, w.send(t.Context(), r, group))
			require.Contains(t, w.backlogs()[0].Error, "400", "receiver-failing goes by this")
			if got = append(got, "rejected"); len(h.got) > 0 {
				got[len(got)-1] = <-h.got
			}
		}
		return got
	}
	w.evaluate(lagging("poison", "G"))
	require.ElementsMatch(t, []string{"rejected", "firing lag 1", "rejected", "rejected"}, attempts())
	for range calmSamples {
		w.evaluate(lagging("H"))
	}
	require.Equal(t, []string{"firing lag 1", "resolved lag 1", "rejected", "rejected"}, attempts(), "no resolution overtakes its firing")
	require.Equal(t, 2, w.backlogs()[0].Waiting)
}

func TestADiskThatTakesNothingIsAnnounced(t *testing.T) {
	var full atomic.Bool
	s := newService(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && op.Kind == errorfs.OpFileWriteAt {
			return syscall.ENOSPC
		}
		return nil
	})))
	h := newHook(t, s, "ops")
	full.Store(true)
	defer full.Store(false)
	watching(t, s.Lead, &sample.Sample{Replicas: []sample.Replica{{Node: "n", DiskFull: "the disk is full"}}})
	require.Equal(t, "firing disk-full 1", <-h.got)
	require.Zero(t, alarms.Len(s.records))
}

func TestANodeWithoutALeaderSaysSo(t *testing.T) {
	s := newService(t, vfs.NewMem())
	h := newHook(t, s, "ops")
	require.NoError(t, s.SetRule(t.Context(), operator, Rule{Kind: NoLeader}))
	watching(t, s.RunLeaderless, &sample.Sample{Missing: []string{"a"}})
	require.Equal(t, "firing no-leader 1", <-h.got)
	require.Zero(t, alarms.Len(s.records))
}

func TestAlarmsThatNobodyGetsAreNotStored(t *testing.T) {
	w := newService(t, vfs.NewMem()).load()
	w.evaluate(&sample.Sample{Replicas: []sample.Replica{{Node: "n", DamagedBytes: 1}}})
	require.Equal(t, Firing, w.alarms[key{Damage, "n"}].State)
	changes, _ := w.unsaved()
	require.Empty(t, changes)
}

// BenchmarkAlarms samples and judges 10,000 topics and 5,000 groups that lag in each of four queues, with 10,000 alarms firing and in the outbox.
func BenchmarkAlarms(b *testing.B) {
	w := newService(b, vfs.NewMem()).load()
	br, ctx := w.opts.Broker, b.Context()
	for i := range 10_000 {
		topic := fmt.Sprint("topic-", i)
		require.NoError(b, br.Admin(operator).PutTopic(ctx, entry.Topic{Name: topic, ReadQueues: 4, WriteQueues: 4, Perm: 6}))
		for queue := range int32(4) {
			_, err := br.Send(ctx, operator, &sending.Request{Topic: []byte(topic), QueueID: queue, Body: []byte("x"), MaxReconsume: -1})
			require.NoError(b, err)
		}
		_, err := br.Commit(ctx, operator, &pulling.CommitRequest{Group: fmt.Append(nil, "group-", i/2), Topic: []byte(topic)})
		require.NoError(b, err)
	}
	require.NoError(b, w.SetRule(ctx, operator, Rule{Kind: NoConsumer}))
	require.NoError(b, w.SetRule(ctx, operator, Rule{Kind: Lag}))
	require.NoError(b, w.SetReceiver(ctx, operator, Receiver{Name: "all", Channel: notify.Webhook, Address: "http://hook.test"})) // nothing delivers
	b.ReportAllocs()
	for b.Loop() {
		r := *br.Sampler.Count(ctx)
		r.Replica = br.Sampler.Health()
		w.evaluate(sample.Merge(r.At, []string{r.Shard}, []sample.Node{{Readings: []*sample.Reading{&r}}}, &sample.Sample{}))
	}
	require.GreaterOrEqual(b, len(w.alarms), 10_000)
	require.GreaterOrEqual(b, w.backlogs()[0].Waiting, 10_000)
	b.ReportMetric(100*b.Elapsed().Seconds()/float64(b.N)/10, "%core") // a sample every ten seconds
}
