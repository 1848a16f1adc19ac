package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
)

// Exit codes. Scripts rely on them.
const (
	exitDone   = 0
	exitFailed = 1
	exitUsage  = 2
)

func main() {
	cli.ExitOnSignal(os.Stderr)
	os.Exit(run(os.Args[1:], os.Stdout, os.Stderr))
}

// run is main without the process: tests call it.
func run(args []string, stdout, stderr io.Writer) int {
	root := newRoot(stdout, stderr)
	root.SetArgs(args)
	err := root.Execute()
	if err == nil {
		return exitDone
	}
	if _, quiet := errors.AsType[*cli.ReportedError](err); !quiet {
		for line := range strings.SplitSeq(err.Error(), "\n") {
			fmt.Fprintf(stderr, "metaq: %s\n", cli.EscapeLines(line))
		}
	}
	if _, usage := errors.AsType[*cli.UsageError](err); usage {
		return exitUsage
	}
	return exitFailed
}
