package daemon

import (
	"errors"
	"fmt"

	"github.com/KimMachineGun/automemlimit/memlimit"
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

// ColdCache is cold-cache-bytes in bytes; 0 = no limit. Auto is an eighth of the container's memory, or else of the machine's.
func (s Settings) ColdCache() int64 {
	if s.ColdCacheBytes >= 0 {
		return s.ColdCacheBytes
	}
	memory, _ := memlimit.FromSystem() // 0 where it is unknown
	if limit, err := memlimit.FromCgroup(); err == nil {
		memory = min(memory, limit)
	}
	return int64(memory / 8)
}
