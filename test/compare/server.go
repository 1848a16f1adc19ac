package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/metaqio/metaq/internal/tools/localcluster"
)

// startLimit bounds the wait for a server, and for a new topic.
const startLimit = 90 * time.Second

// declareLimit is what each queue of a load adds to the limit of its run.
const declareLimit = 100 * time.Millisecond

// A server is the processes of one system, with their data folder.
type server struct {
	program   string
	dir       string
	addrs     []string // what clients are given
	brokers   int      // that a topic has
	retains   bool     // it is started for a headline load, so retention deletes
	profiled  bool     // MetaQ serves profiles, at httpAddr
	httpAddr  string
	processes []*localcluster.Process
}

// launch starts a process that cannot outlive this one.
func (s *server) launch(args ...string) error {
	cmd := localcluster.Command(context.Background(), args[0], args[1:]...)
	s.prepare(cmd)
	p, err := localcluster.StartProcess(cmd, filepath.Join(s.dir, fmt.Sprintf("%d.log", len(s.processes))))
	if err != nil {
		return err
	}
	s.processes = append(s.processes, p)
	return nil
}

// prepare gives the processes of all systems the same conditions.
func (s *server) prepare(cmd *exec.Cmd) {
	cmd.Dir, cmd.Env = s.dir, append(cleanEnvironment(), "ROCKETMQ_HOME="+s.dir)
	cmd.SysProcAttr.Setsid = true // with a session of its own, the kernel schedules it as it would a service
}

// cleanEnvironment keeps the user's settings, servers and logins away from what is measured.
func cleanEnvironment() []string {
	return slices.DeleteFunc(localcluster.Environment(), func(v string) bool { return strings.HasPrefix(v, "NAMESRV_ADDR=") })
}

// signal goes by process handle, so it cannot hit a later process with the same number.
func (s *server) signal(sig syscall.Signal) {
	for _, p := range s.processes {
		_ = p.Signal(sig) // it may have ended
	}
}

// stop kills the processes, since nobody needs their data.
func (s *server) stop() error {
	for _, p := range s.processes {
		p.Kill()
	}
	return os.RemoveAll(s.dir)
}

// await repeats try until it succeeds, a process ends, or startLimit is over.
func (s *server) await(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	for {
		once, cancel := context.WithTimeout(ctx, 5*time.Second) // a cluster without a leader may never answer
		err := try(once)
		cancel()
		if err == nil {
			return nil
		}
		for _, p := range s.processes {
			if ended := p.CheckRunning(); ended != nil {
				return ended
			}
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// listening tells whether all addresses accept connections.
func (s *server) listening(ctx context.Context) error {
	for _, addr := range s.addrs {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
		if err != nil {
			return err
		}
		c.Close()
	}
	return nil
}

// freePort returns a port that is free, with its neighbours, which RocketMQ takes too. It lies below the ports of outgoing connections.
func freePort() int {
	for {
		port, free := 12000+rand.IntN(20000), true
		for p := port - 2; p <= port+1 && free; p++ {
			l, err := net.Listen("tcp", loopback(p))
			if err == nil {
				l.Close()
			}
			free = !errors.Is(err, syscall.EADDRINUSE)
		}
		if free {
			return port
		}
	}
}

func loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

// cpu is the processor time that the server's processes have used.
func (s *server) cpu() (sum time.Duration) {
	for _, p := range s.processes {
		sum += p.CPUTime()
	}
	return sum
}

// processCPU is the processor time of a running process.
func processCPU(id int) time.Duration {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", id)) // a process that has ended reports none
	return ticks(stat[bytes.LastIndexByte(stat, ')')+1:], 11, 12)
}

// machineCPU is the processor time of all processes, and what the hypervisor took away.
func machineCPU() time.Duration {
	stat, _ := os.ReadFile("/proc/stat") // without it, no other work is reported
	return ticks(stat, 1, 2, 3, 6, 7, 8)
}

// ticks adds fields that count hundredths of a second.
func ticks(text []byte, fields ...int) (sum time.Duration) {
	all := bytes.Fields(text)
	for _, i := range fields {
		if i < len(all) {
			n, _ := strconv.Atoi(string(all[i]))
			sum += time.Duration(n) * 10 * time.Millisecond
		}
	}
	return sum
}

func ownCPU() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // cannot fail
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func (s *server) processIDs() (ids []int) {
	for _, p := range s.processes {
		ids = append(ids, p.PID())
	}
	return ids
}
