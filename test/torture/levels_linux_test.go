//go:build torture

package torture_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
)

const (
	samplePause = 10 * time.Second
	// levelTime is the least length of a run whose levels are compared: a shorter one is still warming up.
	levelTime = 30 * time.Minute
)

// level is what a node uses of each resource, and how many replicas it has.
type level [5]int

const memory, descriptors, goroutines, disk, replicas = 0, 1, 2, 3, 4

var resources = [...]string{"memory in MiB", "descriptors", "goroutines", "disk in KiB"}

func (l level) max(other level) level {
	for i := range l {
		l[i] = max(l[i], other[i])
	}
	return l
}

// sampleLevels notes the highest use of any node at intervals, until end is called.
func (c *processes) sampleLevels() (end func() []level) {
	ctx, stop := context.WithCancel(c.t.Context())
	result := make(chan []level)
	go func() {
		var samples []level
		for period.Sleep(ctx, samplePause) {
			var nodes []node
			c.locked(func() {
				for _, n := range c.nodes {
					nodes = append(nodes, *n)
				}
			})
			var highest level
			for _, n := range nodes {
				highest = highest.max(n.measure(ctx))
			}
			samples = append(samples, highest)
		}
		result <- samples
	}()
	return func() []level {
		stop()
		return <-result
	}
}

// measure leaves at 0 what a fault keeps it from reading.
func (n *node) measure(ctx context.Context) (l level) {
	process := fmt.Sprint("/proc/", n.PID())
	status, _ := os.ReadFile(process + "/status")
	l[memory] = numberAfter(status, "RssAnon:") >> 10
	open, _ := os.ReadDir(process + "/fd")
	l[descriptors] = len(open)
	var used int64
	filepath.Walk(n.folder(), func(name string, info fs.FileInfo, err error) error {
		if err == nil && !strings.Contains(name, "node+former") { // the operator deletes those
			used += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	l[disk] = int(used >> 10)
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Address+"/metrics", nil)
	if answer, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request); err == nil {
		defer answer.Body.Close()
		metrics, _ := io.ReadAll(answer.Body)
		l[goroutines] = numberAfter(metrics, "go_goroutines ")
		l[replicas] = 1 + bytes.Count(metrics, []byte("\nmetaq_sends_accepted{")) // the control shard has no such series
	}
	return l
}

// numberAfter reads the line that begins with a label.
func numberAfter(text []byte, label string) (number int) {
	_, rest, _ := strings.Cut(string(text), "\n"+label)
	fmt.Sscan(rest, &number)
	return number
}

// checkLevels compares the peak of a run's last third with that of its first. Steady growth would triple it.
// The peaks are divided by the number of replicas, because the workload adds and removes shards, and the limit of retention is for each shard.
func checkLevels(t *testing.T, samples []level, retention bool) {
	var thirds [3]level
	for i, sample := range samples {
		third := &thirds[3*i/len(samples)]
		*third = third.max(sample)
	}
	t.Logf("replicas of the fullest node, by thirds of the run: %d, %d, %d", thirds[0][replicas], thirds[1][replicas], thirds[2][replicas])
	for i, name := range resources {
		t.Logf("%s of the fullest node, by thirds of the run: %d, %d, %d", name, thirds[0][i], thirds[1][i], thirds[2][i])
		first, last := thirds[0][i]/max(thirds[0][replicas], 1), thirds[2][i]/max(thirds[2][replicas], 1)
		if *duration >= levelTime && last > 2*first && (i != disk || retention) {
			t.Errorf("%s for each replica: %d at first, and %d at last", name, first, last)
		}
	}
}
