//go:build !portable

package daemon

import (
	"errors"
	"runtime"
	"syscall"
	"time"
	"unsafe"

	"github.com/metaqio/metaq/internal/base/period"
)

const (
	// nap bounds how long the garbage collector waits for the spare processor if its signal does not arrive. It is below the 10 ms after
	// which the monitor thread sends that signal too.
	nap = 8 * time.Millisecond
	// collectionTime is how long the spare processor is given back for a garbage collection, which would otherwise wait for it again and again.
	collectionTime = 20 * time.Millisecond
	// A process is busy while its threads go to sleep more often than busySwitches in a busyPeriod. Keeping the spare processor causes about 120 of them.
	busyPeriod, busySwitches = 200 * time.Millisecond, 400
)

// QuietScheduler keeps the monitor thread of Go's scheduler from waking every 20 µs, until stop is called. The monitor falls back to that pace whenever all
// processors were idle, which happens thousands of times a second in a node of a cluster. So the runtime gets one processor more, on which a goroutine sleeps
// without telling it while the process is busy. GOMAXPROCS no longer follows changes of a container's limit then.
func QuietScheduler() (stop func()) {
	procs := runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 1)
	stopped, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for before := contextSwitches(); ; {
			now, rest := contextSwitches(), period.Until(busyPeriod)
			if now-before > busySwitches {
				occupyProcessor(busyPeriod)
				rest = 0
			}
			select {
			case <-stopped:
				return
			case <-time.After(rest):
				before = now
			}
		}
	}()
	return func() {
		close(stopped)
		<-done
		runtime.GOMAXPROCS(procs)
	}
}

// contextSwitches counts how often threads of the process have gone to sleep.
func contextSwitches() int64 {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for a bad argument
	return int64(usage.Nvcsw)
}

func occupyProcessor(d time.Duration) {
	pause := syscall.NsecToTimespec(int64(nap))
	for end := time.Now().Add(d); time.Now().Before(end); runtime.Gosched() {
		if _, _, err := syscall.RawSyscall(syscall.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&pause)), 0, 0); errors.Is(err, syscall.EINTR) {
			time.Sleep(collectionTime)
		}
	}
}
