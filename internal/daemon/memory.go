package daemon

import (
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/metaqio/metaq/internal/base/memory"
)

// heapShare is how much of a container's memory the Go heap may take. The rest is for the page cache, which serves reads of the log,
// and for what lies outside the heap: the ring and the views' store.
const heapShare = 0.6

// LimitMemory sets Go's memory limit from the limit of the container, if there is one; GOMEMLIMIT wins. It returns the limit in bytes,
// 0 without one.
func LimitMemory() (int64, error) {
	limit, err := memlimit.FromCgroup()
	if errors.Is(err, memlimit.ErrNoCgroup) || errors.Is(err, memlimit.ErrNoLimit) || errors.Is(err, memlimit.ErrCgroupsNotSupported) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read the container's memory limit: %w", err)
	}
	set, err := memlimit.Set(memlimit.WithRatio(heapShare), memlimit.WithProvider(memlimit.Limit(limit)))
	if err != nil {
		return 0, fmt.Errorf("set the memory limit: %w", err)
	}
	return set, nil
}

// ColdCache returns cold-cache-bytes in bytes; 0 means no limit. Auto is an eighth of the container's memory, or else of the machine's.
func (s Settings) ColdCache() int64 {
	if s.ColdCacheBytes >= 0 {
		return s.ColdCacheBytes
	}
	total, _ := memlimit.FromSystem() // 0 where it is unknown
	if limit, err := memlimit.FromCgroup(); err == nil {
		total = min(total, limit)
	}
	return int64(total / 8)
}

// RequestMemory returns request-memory-bytes in bytes. Auto leaves two thirds of Go's memory limit to the rest of the server and to
// garbage.
func (s Settings) RequestMemory() int64 {
	const unlimited = 1 << 60 // sums of it do not overflow
	switch limit := debug.SetMemoryLimit(-1); {
	case s.RequestMemoryBytes > 0:
		return s.RequestMemoryBytes
	case s.RequestMemoryBytes == 0:
		return unlimited
	case limit < unlimited:
		return limit / 3
	}
	return memory.DefaultLimit
}
