//go:build floods || scale

package cluster_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// printRow prints a line of a table.
func printRow(name string, cells ...any) {
	fmt.Fprintf(os.Stdout, "%-48s%s\n", name, fmt.Sprintf(strings.Repeat("%16v", len(cells)), cells...))
}

// startBench starts `metaq bench`. The function that it returns waits for the result, which also lists the errors of the load.
func startBench[Result any](n *node, args string) (wait func() *Result) {
	cmd := command(n.t.Context(), binary, strings.Fields("bench "+args+" --output json --server "+n.address)...)
	var out, said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &said
	require.NoError(n.t, cmd.Start())
	return func() (result *Result) {
		n.t.Helper()
		err := cmd.Wait()
		require.NoError(n.t, json.Unmarshal(out.Bytes(), &result), "bench %s: %v: %s", args, err, &said)
		return result
	}
}

// processorTime is the sum of the run times of the server's threads.
func (n *node) processorTime() (sum time.Duration) {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", n.server.PID()))
	require.NoError(n.t, err)
	for _, thread := range threads {
		var ran time.Duration
		text, _ := os.ReadFile(thread) // the thread may have ended
		fmt.Sscan(string(text), &ran)
		sum += ran
	}
	return sum
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
