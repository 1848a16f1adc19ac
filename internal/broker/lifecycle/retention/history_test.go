package retention

import (
	"bytes"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/lifecycle/holding"
	"github.com/metaqio/metaq/internal/broker/observe/metrics"
	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/broker/state/missed"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/state/registry"
	"github.com/metaqio/metaq/internal/broker/state/store"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/dedup"
	"github.com/metaqio/metaq/internal/storage/view/offset"
	"github.com/metaqio/metaq/internal/storage/view/queue"
	"github.com/metaqio/metaq/internal/testing/storetest"
	"github.com/metaqio/metaq/message"
)

const testSegment = 128 << 10

var historySeeds = flag.Int("seeds", 6, "how many random histories are played")

// rig is a shard whose duties run only when a test calls them. It lives in a synctest bubble.
type rig struct {
	*Service
	t        *testing.T
	fs       *vfs.MemFS
	faults   errorfs.Injector // may be nil
	producer *sending.Service
	missed   *missed.Ledger

	routes         map[string]holding.Routes
	firstNewLetter message.QueueOffset
	format         int // of the folder
	hasOlderNode   bool
	diskUse        int // percent; 0: not known
}

func inBubble(t *testing.T, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, fs: vfs.NewCrashableMem(), routes: map[string]holding.Routes{}}
		r.open()
		defer func() { r.close() }()
		test(t, r)
	})
}

func (r *rig) options() shard.Options {
	var fs vfs.FS = sizedDisk{r.fs, &r.diskUse}
	if r.faults != nil {
		fs = errorfs.Wrap(fs, r.faults)
	}
	return shard.Options{FS: fs, Dir: "shard", SegmentBytes: testSegment, RingBytes: 1 << 20, CheckpointBytes: 3 * testSegment, Log: slog.New(slog.DiscardHandler)}
}

func (r *rig) open() {
	st, _, err := store.Open(store.Options{
		Shard: r.options(), Offsets: offset.New(), Config: config.Defaults(), IndexMemory: 8 << 10,
		Raise: func(format int) error { r.format = max(r.format, format); return nil },
		CheckFormat: func(format int) error {
			if r.hasOlderNode && format >= entry.FormatAwaited {
				return shard.ErrOlderMember
			}
			return nil
		},
	})
	require.NoError(r.t, err)
	sources := sourcesOf(st)
	sources.Routes = func(topic string) holding.Routes { return r.routes[topic] }
	sources.FirstNewLetters = func(string) []message.QueueOffset { return []message.QueueOffset{r.firstNewLetter} }
	r.Service, r.missed = New(st, registry.New(st), holding.New(sources), metrics.New(st)), sources.Missed
	r.producer = sending.New(st, r.registry, nil, nil, r.meters, nil, nil, dedup.New())
	synctest.Wait()
}

func sourcesOf(st *store.Store) holding.Sources {
	tables := records.New(st)
	return holding.Sources{Store: st, Records: tables, Clients: clients.Open(st, nil), Missed: missed.New(st, tables)}
}

func (r *rig) close() { require.NoError(r.t, r.store.Shard.Close()) }

func (r *rig) do(commands ...entry.Command) {
	require.NoError(r.t, r.store.Do(r.t.Context(), commands...))
}

// put creates or changes a topic, with attributes like "retention.time=1h".
func (r *rig) put(name string, queues int32, attributes ...string) {
	put := storetest.Topic(name)
	put.Topic.ReadQueues, put.Topic.WriteQueues, put.Topic.Attributes = queues, queues, map[string]string{}
	for _, a := range attributes {
		key, value, _ := strings.Cut(a, "=")
		put.Topic.Attributes[key] = value
	}
	r.do(put)
	require.NoError(r.t, r.UpdateRetained(r.t.Context()))
}

func (r *rig) send(topic string, id int32, key, body string) sending.Sent {
	return r.sendWith(topic, id, "KEYS\x01"+key+"\x02", body)
}

func (r *rig) sendWith(topic string, id int32, properties, body string) sending.Sent {
	record := message.Record{Body: []byte(body), Properties: []byte(properties)}
	request := sending.Copy(&record, []byte(topic), id)
	request.Properties = record.Properties
	sent, err := r.producer.Send(r.t.Context(), admission.Copied(), request)
	require.NoError(r.t, err)
	return sent
}

func (r *rig) checkpoint() {
	r.do(&entry.AuditRecord{})
	r.store.Shard.CheckpointNow()
	synctest.Wait()
}

// giveUpLog gives up all segments but the newest, and returns where the log begins then.
func (r *rig) giveUpLog() message.Position {
	segments := r.store.Shard.Log().Segments()
	start, err := r.dropLog(r.t.Context(), 0, segments[len(segments)-1].Start, "test", true)
	require.NoError(r.t, err)
	return start
}

// read returns the bodies of a queue by offset.
func (r *rig) read(topic string, id int32) map[message.QueueOffset]string {
	w, ok := r.store.Window(topic, id)
	require.True(r.t, ok)
	bodies := map[message.QueueOffset]string{}
	for from := w.Low; from < w.High; {
		found, err := r.store.RawEntries(w.Queue, from, make([]queue.Entry, 50))
		require.NoError(r.t, err)
		if len(found) == 0 {
			break
		}
		for _, e := range found {
			record, err := r.store.Record(e)
			require.NoError(r.t, err, "offset %d of queue %d of %s", e.Offset, id, topic)
			bodies[e.Offset], from = string(record.Body), e.Offset+1
		}
	}
	return bodies
}

func (r *rig) folderBytes(name string) (n int64) {
	files, _ := r.fs.List("shard/" + name)
	for _, file := range files {
		if info, err := r.fs.Stat("shard/" + name + "/" + file); err == nil && strings.HasSuffix(file, ".sst") {
			n += info.Size()
		}
	}
	return n
}

// restore replaces the shard by its backup.
func (r *rig) restore() {
	sh, start := r.store.Shard, r.store.Shard.Log().Start()
	r.fs = vfs.NewCrashableMem()
	c, err := shard.OpenCopy(r.options())
	require.NoError(r.t, err)
	var base bytes.Buffer
	require.NoError(r.t, sh.WriteBase(&base))
	require.NoError(r.t, c.PutBase(&base))
	for _, segment := range sh.Log().Segments() {
		frames, err := sh.ReadFrames(max(segment.Start, start), segment.Start+testSegment, testSegment)
		require.NoError(r.t, err)
		require.NoError(r.t, c.AppendFrames(segment.Start, frames))
	}
	require.NoError(r.t, c.Close())
	require.NoError(r.t, c.Install())
	r.close()
	r.open()
}

type storedMessage struct {
	key, body string
	position  message.Position
}

// history plays random operations, and knows what each queue has to have.
type history struct {
	*rig
	random   *rand.Rand
	queues   map[string][]map[message.QueueOffset]storedMessage
	policies map[string]string
	sent     int
}

var (
	historyTopics   = []string{"A", "B", "C"}
	historyPolicies = []string{"", "retention.time=forever", "retention.time=forever", "cleanup.policy=COMPACTION"}
)

func (h *history) setPolicy(topic string) {
	h.policies[topic] = historyPolicies[h.random.IntN(len(historyPolicies))]
	h.put(topic, 2, strings.Fields(h.policies[topic]+" compaction.lag=0s")...)
	h.trimmer()()
	h.expire()
}

func (h *history) create(topic string) {
	h.queues[topic] = []map[message.QueueOffset]storedMessage{{}, {}}
	h.setPolicy(topic)
}

// expire forgets what the log has given up of the topics that are not retained.
func (h *history) expire() {
	h.store.Shard.RLock()
	start := h.store.Queues.Start()
	h.store.Shard.RUnlock()
	for topic, queues := range h.queues {
		for _, q := range queues {
			maps.DeleteFunc(q, func(_ message.QueueOffset, m storedMessage) bool {
				return h.policies[topic] == "" && m.position < start
			})
		}
	}
}

func (h *history) sendSome(topic string) {
	keys := 1 + h.random.IntN(40)
	for range h.random.IntN(400) {
		h.sent++
		id, m := h.random.Int32N(2), storedMessage{key: fmt.Sprint(h.random.IntN(keys)), body: fmt.Sprintf("%-300d", h.sent)}
		sent := h.send(topic, id, m.key, m.body)
		m.position = sent.Positions[0]
		h.queues[topic][id][sent.Offset] = m
	}
}

func (h *history) compact(topic string) {
	if !strings.Contains(h.policies[topic], entry.Compaction) {
		return
	}
	h.Trim()
	<-time.After(time.Second)
	h.store.Clock.Set()
	require.NoError(h.t, h.CompactTopic(h.t.Context(), topic))
	for _, q := range h.queues[topic] {
		newest := map[string]message.QueueOffset{}
		for at, m := range q {
			newest[m.key] = max(newest[m.key], at)
		}
		maps.DeleteFunc(q, func(at message.QueueOffset, m storedMessage) bool { return at < newest[m.key] })
	}
}

func (h *history) trim(topic string) {
	id := h.random.Int32N(2)
	w, _ := h.store.Window(topic, id)
	before := w.High - message.QueueOffset(h.random.Int64N(int64(w.High-w.Low)+1))
	h.do(&entry.TrimQueues{Topic: topic, Items: []entry.QueueAt{{Queue: id, Offset: before}}})
	maps.DeleteFunc(h.queues[topic][id], func(at message.QueueOffset, _ storedMessage) bool { return at < before })
}

func (h *history) verify(step string) {
	h.Trim()
	h.checkpoint()
	for topic, queues := range h.queues {
		for id, want := range queues {
			got := h.read(topic, int32(id))
			require.Equal(h.t, slices.Sorted(maps.Keys(want)), slices.Sorted(maps.Keys(got)), "queue %d of %s (%s) after %s", id, topic, h.policies[topic], step)
			for at, m := range want {
				require.Equal(h.t, m.body, got[at])
			}
		}
	}
}

func (h *history) step() {
	topic := historyTopics[h.random.IntN(len(historyTopics))]
	switch n := h.random.IntN(24); {
	case n < 8:
		h.sendSome(topic)
	case n < 11:
		h.giveUpLog()
		h.expire()
	case n < 13:
		h.setPolicy(topic)
	case n < 16:
		h.compact(topic)
	case n == 16:
		h.trim(topic)
	case n == 17:
		h.do(&entry.DeleteTopic{Name: topic})
		h.create(topic)
	case n == 18:
		h.Trim()
		h.store.Shard.CheckpointNow() // the next step runs beside it
	case n == 19:
		h.verify("a checkpoint")
	case n == 20:
		crashed := h.fs.CrashClone(vfs.CrashCloneCfg{})
		h.close()
		h.fs = crashed
		h.open()
		h.verify("a power cut")
	case n == 21:
		h.close()
		require.NoError(h.t, h.fs.RemoveAll("shard/views"))
		h.open()
		h.verify("the loss of the views")
	case n == 22:
		h.checkpoint()
		h.restore()
		h.verify("a restore")
	}
}

func TestRetainedMessagesSurvivePowerCutsAndChangesOfPolicy(t *testing.T) {
	for seed := range uint64(*historySeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inBubble(t, func(_ *testing.T, r *rig) {
				h := &history{rig: r, random: rand.New(rand.NewPCG(seed, 0)), queues: map[string][]map[message.QueueOffset]storedMessage{}, policies: map[string]string{}}
				for _, topic := range historyTopics {
					h.create(topic)
				}
				for range 80 {
					h.step()
				}
				h.verify("all steps")
			})
		})
	}
}
