package cli

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

const signalledVariable = "METAQ_TEST_SIGNALLED"

// awaitSignal is the process that gets the signal.
func awaitSignal(ctx context.Context, handles bool) {
	ExitOnSignal(os.Stderr)
	cmd := new(cobra.Command)
	cmd.SetContext(ctx)
	wait := func(ctx context.Context) error {
		fmt.Fprintln(os.Stdout, "ready")
		<-ctx.Done()
		return nil
	}
	if handles {
		Interruptible(cmd, func(context.Context) error { return Interruptible(cmd, wait) })
	} else {
		Interruptible(cmd, func(context.Context) error { return nil })
		wait(ctx)
	}
}

func TestAnInterruptedCommandSaysSoOnce(t *testing.T) {
	if end := os.Getenv(signalledVariable); end != "" {
		awaitSignal(t.Context(), end == "exit status 0")
		return
	}
	for _, end := range []string{"exit status 0", "signal: terminated"} {
		var said strings.Builder
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env, child.Stderr = append(os.Environ(), signalledVariable+"="+end), &said
		out, err := child.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, child.Start())
		_, err = bufio.NewReader(out).ReadString('\n')
		require.NoError(t, err)
		require.NoError(t, child.Process.Signal(syscall.SIGTERM))
		child.Wait()
		require.Equal(t, end, child.ProcessState.String())
		require.Equal(t, 1, strings.Count(said.String(), "metaq: interrupted\n"), said.String())
	}
}
