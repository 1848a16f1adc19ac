package main

import (
	"fmt"
	"os"
	"syscall"
	"time"
)

// touchMemory uses and frees about as much memory as a run may add to the page cache. A hypervisor takes free pages away, and their first use then
// costs several times as much as a write. Otherwise a run's result would depend on how much the previous run has freed.
func touchMemory(run time.Duration) error {
	var info syscall.Sysinfo_t
	if err := syscall.Sysinfo(&info); err != nil {
		return fmt.Errorf("read the size of free memory: %w", err)
	}
	const bytesPerSecond, most = 1 << 30, 4 << 30
	size := int(min(run.Seconds()*bytesPerSecond, most, float64(info.Freeram)*float64(info.Unit)/2))
	memory, err := syscall.Mmap(-1, 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANONYMOUS)
	if err != nil {
		return fmt.Errorf("map %d bytes: %w", size, err)
	}
	_ = syscall.Madvise(memory, syscall.MADV_HUGEPAGE) // only saves time
	for at := 0; at < size; at += os.Getpagesize() {
		memory[at] = 1
	}
	return syscall.Munmap(memory)
}
