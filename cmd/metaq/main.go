package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	_ "time/tzdata" // the container image and some systems have no zone files

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/cmd/metaq/internal/guess"
	"github.com/metaqio/metaq/internal/base/disk"
)

// Exit codes. Scripts rely on them.
const (
	exitDone   = 0
	exitFailed = 1
	exitUsage  = 2
)

func main() {
	disk.MakeNewFilesPrivate()
	cli.ExitOnSignal(os.Stderr)
	os.Exit(run(os.Args[1:], os.Stdout, os.Stderr))
}

// run executes a command line and returns the exit code. Tests call it instead of main.
func run(args []string, stdout, stderr io.Writer) int {
	root := newRoot(stdout, stderr)
	root.SetArgs(args)
	cmd, err := root.ExecuteC()
	if err == nil {
		return exitDone
	}
	if _, misformed := errors.AsType[*cli.FormError](err); misformed {
		err = guess.Explain(root, args, err)
	}
	if _, quiet := errors.AsType[*cli.ReportedError](err); !quiet {
		for line := range strings.SplitSeq(cli.ShowNames(cmd, err.Error()), "\n") {
			fmt.Fprintf(stderr, "metaq: %s\n", cli.EscapeLines(line))
		}
	}
	if _, usage := errors.AsType[*cli.UsageError](err); usage {
		return exitUsage
	}
	return exitFailed
}
