package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"

	"github.com/spf13/cobra"
)

const interruptedText = "metaq: interrupted"

// handlers counts the commands of this process that end by themselves after a signal.
var handlers atomic.Int32

// ExitOnSignal makes SIGINT and SIGTERM print a message and end the process, unless a command handles the signals. The handler is never
// removed.
func ExitOnSignal(stderr io.Writer) {
	signals := make(chan os.Signal, 1)
	for _, s := range []os.Signal{os.Interrupt, syscall.SIGTERM} {
		if !signal.Ignored(s) { // as SIGINT is in a shell's background job
			signal.Notify(signals, s)
		}
	}
	go func() {
		s := <-signals
		for handlers.Load() > 0 {
			s = <-signals
		}
		fmt.Fprintln(stderr, interruptedText)
		signal.Reset(s) // a shell stops its script only if the command dies of the signal
		if self, err := os.FindProcess(os.Getpid()); err != nil || self.Signal(s) != nil {
			os.Exit(1) // Windows cannot send one
		}
	}()
}

// HandleSignals suspends [ExitOnSignal] until done is called.
func HandleSignals() (done func()) {
	handlers.Add(1)
	return func() { handlers.Add(-1) }
}

type interruptibleKey struct{}

// Interruptible calls fn with a context that the first SIGINT or SIGTERM cancels, and reports such an interruption. During the call, that
// context is also the command's context.
func Interruptible(cmd *cobra.Command, fn func(context.Context) error) error {
	parent := cmd.Context()
	if parent.Value(interruptibleKey{}) != nil {
		return fn(parent)
	}
	ctx, stop := signal.NotifyContext(context.WithValue(parent, interruptibleKey{}, true), os.Interrupt, syscall.SIGTERM)
	defer stop()
	done := HandleSignals()
	cmd.SetContext(ctx)
	defer cmd.SetContext(parent)
	err := fn(ctx)
	if ctx.Err() == nil {
		done()
	} else { // ExitOnSignal may not have seen the signal yet
		fmt.Fprintln(cmd.ErrOrStderr(), interruptedText)
	}
	return err
}
