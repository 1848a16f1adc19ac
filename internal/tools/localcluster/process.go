package localcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	pollInterval = 20 * time.Millisecond
	// logInErrors is how many bytes from the end of a log an error quotes.
	logInErrors = 2000
)

// Environment returns the environment of this process without the user's MetaQ settings and logins.
func Environment() []string { return append(withoutSettings(), "METAQ_LOGIN_FILE="+os.DevNull) }

func withoutSettings() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "METAQ_") })
}

// Command is [exec.CommandContext] with [Environment]. On Linux, the command cannot outlive this process.
func Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env, cmd.SysProcAttr = Environment(), childAttributes()
	return cmd
}

// A Process is a started program whose output goes to a log file. Its methods may be called concurrently.
type Process struct {
	cmd      *exec.Cmd
	ended    chan struct{}
	logFile  string
	logStart int64 // earlier processes wrote what lies before
}

// StartProcess starts cmd, and appends its standard output and error to logFile.
func StartProcess(cmd *exec.Cmd, logFile string) (*Process, error) {
	log, err := os.OpenFile(logFile, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close() // the process has its own descriptor
	info, err := log.Stat()
	if err != nil {
		return nil, err
	}
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Process{cmd: cmd, ended: make(chan struct{}), logFile: logFile, logStart: info.Size()}
	go func() {
		defer close(p.ended)
		_ = cmd.Wait() // the outcome is in cmd.ProcessState
	}()
	return p, nil
}

// PID returns the ID of the process.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Log returns the output of the process so far; it is empty if the file cannot be read.
func (p *Process) Log() string {
	text, _ := os.ReadFile(p.logFile)
	return string(text[min(p.logStart, int64(len(text))):])
}

func (p *Process) logTail() string {
	log := p.Log()
	return strings.TrimSpace(log[max(0, len(log)-logInErrors):])
}

// CheckRunning returns nil until the process ends, and then an error with its exit status and the end of its log.
func (p *Process) CheckRunning() error {
	select {
	case <-p.ended:
		return fmt.Errorf("the process has ended: %v\n%s", p.cmd.ProcessState, p.logTail())
	default:
		return nil
	}
}

// await polls until done returns true or an error, the process ends, or ctx ends.
func (p *Process) await(ctx context.Context, done func() (bool, error)) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		ended := p.CheckRunning() // first, so that done sees all that an ended process has written
		if ok, err := done(); ok || err != nil {
			return err
		}
		if ended != nil {
			return ended
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w\n%s", ctx.Err(), p.logTail())
		case <-p.ended:
		case <-tick.C:
		}
	}
}

// AwaitLog waits until the log contains text. It fails if the process ends without writing the text.
func (p *Process) AwaitLog(ctx context.Context, text string) error {
	if err := p.await(ctx, func() (bool, error) { return strings.Contains(p.Log(), text), nil }); err != nil {
		return fmt.Errorf("wait for %q in the log: %w", text, err)
	}
	return nil
}

// Signal sends a signal. The error is [os.ErrProcessDone] if the process has ended.
func (p *Process) Signal(s os.Signal) error { return p.cmd.Process.Signal(s) }

// Wait waits until the process ends, and returns its exit code: -1 if a signal ended it.
func (p *Process) Wait(ctx context.Context) (int, error) {
	select {
	case <-p.ended:
		return p.cmd.ProcessState.ExitCode(), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("wait for the end of the process: %w", ctx.Err())
	}
}

// Kill ends the process at once, and returns when it has ended.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // it may have ended
	<-p.ended
}

// Stop sends SIGTERM and waits for the process; if ctx ends first, it kills the process. An exit code other than 0 is an error. If the process
// had already ended with 0, the error is [os.ErrProcessDone]. Windows has no SIGTERM, so Stop is Kill there.
func (p *Process) Stop(ctx context.Context) error {
	defer p.Kill()
	if runtime.GOOS == "windows" {
		return nil
	}
	signalErr := p.Signal(syscall.SIGTERM)
	code, err := p.Wait(ctx)
	if err != nil {
		return err
	}
	if code != 0 {
		return p.CheckRunning()
	}
	return signalErr
}

// Freeze suspends the process, and returns when it no longer runs. Its connections stay open.
func (p *Process) Freeze(ctx context.Context) error {
	err := suspend(p.cmd.Process)
	if err == nil {
		err = p.await(ctx, func() (bool, error) {
			stat := p.stat()
			return len(stat) > statState && stat[statState] == "T", nil
		})
	}
	if err != nil {
		return fmt.Errorf("freeze the process: %w", err)
	}
	return nil
}

// Thaw resumes a frozen process.
func (p *Process) Thaw() error {
	if err := resume(p.cmd.Process); err != nil {
		return fmt.Errorf("thaw the process: %w", err)
	}
	return nil
}

// CPUTime returns the processor time that the running process has used, or 0 if that is unknown.
func (p *Process) CPUTime() time.Duration {
	const tick = 10 * time.Millisecond // the unit of /proc, whatever the kernel's own is
	stat := p.stat()
	if len(stat) <= statSystemTime {
		return 0
	}
	user, userErr := strconv.ParseInt(stat[statUserTime], 10, 64)
	system, systemErr := strconv.ParseInt(stat[statSystemTime], 10, 64)
	if errors.Join(userErr, systemErr) != nil {
		return 0
	}
	return time.Duration(user+system) * tick
}

// Indexes into the result of stat.
const statState, statUserTime, statSystemTime = 0, 11, 12

// stat returns the fields of /proc/PID/stat after the program's name, which may contain spaces. It returns none if there is no such file.
func (p *Process) stat() []string {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.PID()))
	text := string(b)
	return strings.Fields(text[strings.LastIndexByte(text, ')')+1:])
}
