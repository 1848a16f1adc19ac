package amqporacle

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	rabbitmq  = flag.String("rabbitmq", "", "the folder that scripts/rabbitmq prints; without it, the recording answers")
	sequences = flag.Int("sequences", 18, "how many sequences are played against a running RabbitMQ")
	firstSeed = flag.Int("seed", 0, "the seed of the first of them")
	recording = flag.String("recording", "testdata/rabbitmq.json.gz", "the file with RabbitMQ's answers")
	record    = flag.Bool("record", false, "write the answers of the running RabbitMQ to the recording")
	patience  = flag.Duration("patience", 30*time.Second, "how long a missing part of MetaQ's answer is awaited")
	failures  = flag.Int("failures", 10, "after how many sequences with an unknown difference the test ends")
)

const (
	// workers play sequences side by side, because both servers often wait.
	workers = 4
)

// A sequence has the answers of RabbitMQ for one seed.
type sequence struct {
	Seed  int
	Steps []step
}

// inParallel calls f with each index below n, and with a prefix that no other run uses.
func inParallel(t *testing.T, n int, f func(t *testing.T, run string, index int)) {
	var running sync.WaitGroup
	var next atomic.Int64
	run := rand.Text()[:4]
	for worker := range workers {
		running.Go(func() {
			t.Run(fmt.Sprint(worker), func(t *testing.T) {
				for i := int(next.Add(1) - 1); i < n; i = int(next.Add(1) - 1) {
					f(t, run, i)
				}
			})
		})
	}
	running.Wait()
}

func answersOfRabbitMQ(t *testing.T) (all []sequence) {
	if *rabbitmq == "" {
		r := must(gzip.NewReader(bytes.NewReader(must(os.ReadFile(*recording)))))
		require.NoError(t, json.NewDecoder(r).Decode(&all))
		return all
	}
	all = make([]sequence, *sequences)
	require.True(t, t.Run("RabbitMQ", func(t *testing.T) {
		r := connectRabbitMQ(t, startRabbitMQ(t, *rabbitmq))
		inParallel(t, len(all), func(t *testing.T, run string, i int) {
			all[i] = sequence{*firstSeed + i, play(t, r, run, *firstSeed+i)}
		})
	}))
	if *record {
		var packed bytes.Buffer
		w := must(gzip.NewWriterLevel(&packed, gzip.BestCompression))
		require.NoError(t, json.NewEncoder(w).Encode(all))
		require.NoError(t, w.Close())
		require.NoError(t, os.WriteFile(*recording, packed.Bytes(), 0o644))
	}
	return all
}

func TestAnswersAreThoseOfRabbitMQ(t *testing.T) {
	want := answersOfRabbitMQ(t)
	t.Run("one node", func(t *testing.T) { compare(t, startMetaQ(t, 1), want) })
	if !testing.Short() {
		t.Run("followers", func(t *testing.T) { compare(t, startMetaQ(t, 3), want) })
	}
}

func compare(t *testing.T, addresses [2]string, want []sequence) {
	var steps, unknown atomic.Int64
	met := make([]*difference, len(want))
	inParallel(t, len(want), func(t *testing.T, run string, i int) {
		if unknown.Load() >= int64(*failures) {
			return
		}
		m := &metaQ{addresses: addresses, want: want[i].Steps}
		got := play(t, m, run, want[i].Seed)
		steps.Add(int64(len(got)))
		if met[i] = knownDifference(m.differs); m.differs != "" && met[i] == nil {
			unknown.Add(1)
			t.Errorf("seed %d, step %d: %s\nafter:\n%s", want[i].Seed, len(got)-1, m.differs, history(got[:len(got)-1]))
		}
	})
	t.Logf("%d sequences, %d compared methods", len(want), steps.Load())
	times := map[*difference]int{}
	for _, d := range met {
		times[d]++
	}
	for i, d := range differences {
		if n := times[&differences[i]]; n > 0 {
			t.Logf("%5d ended at a known difference: %s, %.60v", n, d.row, d.pattern)
		}
	}
}

func history(steps []step) string {
	var text strings.Builder
	for i, s := range steps {
		fmt.Fprintf(&text, "%3d. %.300s\n", i, s.Request)
		for _, line := range s.Answer {
			fmt.Fprintf(&text, "       %.300s\n", line)
		}
	}
	return text.String()
}
