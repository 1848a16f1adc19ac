package sim

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"
)

// The check that a node whose /readyz answers 200 has caught up. The evidence is the node's disk, not the cluster's own status.

const (
	inSyncLag = 3 * time.Second  // a leader counts a follower as in sync that is 2 s behind, and that verdict has to travel
	readyLag  = 10 * time.Second // how long a running node may take to notice that it trails a leader
)

// watchReadiness polls /readyz for as long as the process lives: often while the node recovers, because a short wrong answer is wrong too.
func (p *process) watchReadiness() {
	for started := time.Now(); !p.dead(); {
		asked, impaired := time.Now(), p.impaired()
		if p.ready() == nil && !p.dead() {
			if p.recovered = p.recovered || !impaired; p.recovered && p.firstReady.IsZero() {
				p.firstReady = time.Now()
			}
			if !p.checkCaughtUp(asked, -min(max(asked.Sub(started), inSyncLag), readyLag)) {
				return
			}
		}
		sleep(probeTick)
		if p.recovered {
			sleep(2 * time.Second)
		}
	}
}

// ready is nil if /readyz answers 200.
func (m *machine) ready() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	c, err := m.w.outside.dial(ctx, "tcp", m.String())
	if err != nil {
		return err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(time.Second))
	fmt.Fprintf(c, "GET /readyz HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n", m)
	answer, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	reason, _ := io.ReadAll(answer.Body)
	return unless(answer.StatusCode == http.StatusOK, "%s is not ready: %s", m.ip, reason)
}

// checkCaughtUp requires the probes that were acknowledged up to asked+offset, in each shard of the node that has had a leader for a while.
func (m *machine) checkCaughtUp(asked time.Time, offset time.Duration) bool {
	w := m.w
	for i, shard := range w.shards {
		s := w.services[shard]
		keeps := i == 0 || slices.Contains(w.voters[shard], m.String())
		if !keeps || m.leaving || time.Since(s.lastAck()) > 2*probePause || asked.Sub(s.probes[0].acked) < serviceLimit {
			continue
		}
		due, _ := slices.BinarySearchFunc(s.probes, asked.Add(offset), func(p probe, t time.Time) int { return p.acked.Compare(t) })
		if due == 0 {
			continue
		}
		if p := s.probes[due-1]; m.lacks(shard, p) {
			w.violate("readiness", "%s is ready, but lacks position %d of %s, which was acknowledged %s ago", m.ip, p.position, shard, time.Since(p.acked).Round(time.Millisecond))
			return false
		}
		w.Checked["readiness"]++
	}
	return true
}

// lacks says whether the shard's log on this machine has not reached a probe.
func (m *machine) lacks(shard string, p probe) bool {
	dir := path.Join(folder, shard, "log")
	names, _ := m.files.List(dir) // there is no folder before a snapshot
	slices.Sort(names)
	deleted := false // by retention
	for _, name := range slices.Backward(names) {
		start, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSuffix(name, ".zst"), ".log"), 10, 64)
		if err != nil {
			continue
		}
		if deleted = start > p.position; !deleted {
			return !bytes.Contains(m.readSegment(path.Join(dir, name), p.position-start), p.body)
		}
	}
	return !deleted
}

// readSegment returns 256 bytes of a segment, plain or compressed. If both forms exist, the plain one counts.
func (m *machine) readSegment(name string, offset int64) []byte {
	record := make([]byte, 256)
	if f, err := m.files.Open(strings.TrimSuffix(name, ".zst")); err == nil {
		defer f.Close()
		f.ReadAt(record, offset)
		return record
	}
	decoder := must(zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)))
	defer decoder.Close()
	bytes.NewReader(must(decoder.DecodeAll(content(m.files, name), nil))).ReadAt(record, offset)
	return record
}
