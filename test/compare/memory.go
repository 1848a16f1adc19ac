package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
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

// dropFromPageCache writes the files in a folder to the disk, and has the kernel give up their pages.
func dropFromPageCache(dir string) error {
	syscall.Sync()
	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			err = dropFile(path)
		}
		if errors.Is(err, fs.ErrNotExist) { // the server has deleted it meanwhile
			return nil
		}
		return err
	})
}

func dropFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
}

var ownMemory = regexp.MustCompile(`Rss(?:Anon|Shmem):\s*(\d+)`)

// watchMemory samples the resident memory of processes. The function that ends the sampling returns the peak of their sum, in MiB.
func watchMemory(processes ...int) (peak func() float64) {
	end, result := make(chan struct{}), make(chan float64, 1)
	go func() {
		most := 0
		for tick, ended := time.Tick(250*time.Millisecond), false; !ended; {
			select {
			case <-tick:
			case <-end:
				ended = true
			}
			sum := 0
			for _, id := range processes {
				status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", id)) // a process that has ended has no memory
				for _, match := range ownMemory.FindAllSubmatch(status, -1) {
					kib, _ := strconv.Atoi(string(match[1]))
					sum += kib
				}
			}
			most = max(most, sum)
		}
		result <- float64(most) / 1024
	}()
	return func() float64 {
		close(end)
		return <-result
	}
}
