package daemon

import (
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// nap bounds how long the garbage collector waits for the spare processor if its signal does not arrive.
const nap = 10 * time.Millisecond

// QuietScheduler keeps the monitor thread of Go's scheduler from waking every 20 µs, until stop is called. The monitor falls back to that pace whenever all
// processors were idle, which happens thousands of times a second in a node of a cluster. So the runtime gets one processor more, on which a goroutine sleeps
// without telling it. GOMAXPROCS no longer follows changes of a container's limit then.
func QuietScheduler() (stop func()) {
	procs := runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 1)
	var stopped atomic.Bool
	done := make(chan struct{})
	go func() {
		defer close(done)
		for pause := syscall.NsecToTimespec(int64(nap)); !stopped.Load(); runtime.Gosched() {
			_, _, _ = syscall.RawSyscall(syscall.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&pause)), 0, 0) // a signal may end it early
		}
	}()
	return func() {
		stopped.Store(true)
		<-done
		runtime.GOMAXPROCS(procs)
	}
}
