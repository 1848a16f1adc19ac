package guards

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// shortDisk leaves no room for a growing topic while short is set.
type shortDisk struct {
	vfs.FS
	short *atomic.Bool
}

func (d shortDisk) GetDiskUsage(dir string) (vfs.DiskUsage, error) {
	if !d.short.Load() {
		return d.FS.GetDiskUsage(dir)
	}
	return vfs.DiskUsage{TotalBytes: 100 << 30, UsedBytes: 90 << 30, AvailBytes: 10 << 30}, nil
}

func TestNoWayStoresInATopicThatFillsTheDisk(t *testing.T) {
	isNamed := func(err error) bool {
		bare, isBare := errors.AsType[codeError](err)
		return err != nil && strings.Contains(err.Error(), "fills the disk") || isBare && bare.Code == code.KafkaStorageError
	}
	for play := true; play; {
		w := startCluster(t)
		cells, err := w.cellsOf(byKey)
		require.NoError(t, err)
		w.settle()
		cells = slices.DeleteFunc(cells, func(c *cell) bool { // the bytes of the last kind count for the other topic
			return c.way.traits&stores == 0 || c.way.traits&routes != 0 || strings.HasSuffix(c.way.variant, "of another topic")
		})
		each(cells, func(c *cell) { c.way.prepare(c) })
		w.short.Store(true)
		cells[0].eventually("the refusal of all topics", func() (all bool) {
			all = true
			for _, c := range cells {
				_, err := c.call(root, protocol.ReqSendMessage, sendHeader(protocol.ReqSendMessage, c.name, nil), []byte("filler"))
				all = all && isNamed(err)
			}
			return all
		})
		waits := func(c *cell) bool { return c.way.traits&(overAMQP|overSTOMP) != 0 } // as RabbitMQ's publishers do
		var waiting sync.WaitGroup
		for _, c := range cells {
			if waits(c) {
				waiting.Go(c.act)
			}
		}
		var faults []string
		for _, c := range slices.DeleteFunc(slices.Clone(cells), waits) {
			c.act()
			if !isNamed(c.refusal) || c.way.tookEffect(c) || c.broken != nil {
				faults = append(faults, fmt.Sprintf("%v: %v; set-up: %v", c.way, c.refusal, c.broken))
			}
		}
		for _, c := range cells {
			if waits(c) && isStored(&cell{cluster: w, name: c.name}) {
				faults = append(faults, fmt.Sprintf("%v does not wait", c.way))
			}
		}
		w.short.Store(false)
		waiting.Wait()
		for _, c := range cells {
			if waits(c) && c.judge(byKey) != "" && !isNamed(c.refusal) { // a commit fails
				faults = append(faults, fmt.Sprintf("%v: %s", c.way, c.judge(byKey)))
			}
		}
		if play = w.currentTerms() != w.terms; play { // as in playAll
			w.stop()
			continue
		}
		require.Empty(t, faults)
	}
}
