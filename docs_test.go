package metaq_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq"
	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/filter/sql"
	"github.com/metaqio/metaq/internal/testing/doctest"
	"github.com/metaqio/metaq/metaqtest"
)

var output = regexp.MustCompile(`(?m)^\t// Output: (.*)$`)

// runProgram runs a Go program as a newcomer would, against an empty server.
func runProgram(t *testing.T, source string) {
	t.Helper()
	want := output.FindStringSubmatch(source)
	require.NotNil(t, want, "a program says what it prints: // Output: …")
	const server = `"127.0.0.1:9876"`
	require.Contains(t, source, server)
	file := filepath.Join(t.TempDir(), "main.go")
	source = strings.ReplaceAll(source, server, `"`+metaqtest.Start(t).Addr()+`"`)
	require.NoError(t, os.WriteFile(file, []byte(source), 0o600))
	run := exec.CommandContext(t.Context(), "go", "run", file)
	run.Env = append(os.Environ(), "CGO_ENABLED=0") // reuses the build cache, unless the tests run with the race detector
	out, err := run.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, want[1], strings.TrimSpace(string(out)))
}

func TestTheFirstProgram(t *testing.T) {
	source, err := os.ReadFile("examples/hello/main.go")
	require.NoError(t, err)
	runProgram(t, string(source))
}

// TestProgramsInDocuments runs whole programs. A fragment has to be a copy of tested code in this file.
func TestProgramsInDocuments(t *testing.T) {
	tested, err := os.ReadFile("docs_test.go")
	require.NoError(t, err)
	unindent := strings.NewReplacer("\t", "").Replace
	programs := 0
	for _, page := range doctest.Pages(t) {
		for _, block := range page.Blocks("go") {
			if !strings.HasPrefix(block, "package main\n") {
				require.Contains(t, unindent(string(tested)), unindent(block), page.Path)
				continue
			}
			programs++
			t.Run(page.Path, func(t *testing.T) { runProgram(t, block) })
		}
	}
	require.Positive(t, programs)
}

func TestFiltersInDocuments(t *testing.T) {
	var blocks []string
	for _, page := range doctest.Pages(t) {
		blocks = append(blocks, page.Blocks("sql")...)
	}
	require.NotEmpty(t, blocks)
	for line := range strings.Lines(strings.Join(blocks, "")) {
		_, err := sql.Compile(line)
		require.NoError(t, err, line)
	}
}

func TestEmbeddingAsDocumented(t *testing.T) {
	embed := func(ctx context.Context, dir string) error {
		b, err := metaq.Start(ctx, metaq.Options{
			Dir:      dir,
			Addr:     "127.0.0.1:0", // name server, broker and HTTP; b.Addr() has the chosen port
			Settings: map[string]string{"retention-time": "24h"},
		})
		if err != nil {
			return err // metaq.ErrFolderInUse, syscall.EADDRINUSE, or invalid options
		}
		defer b.Close()
		require.NotEqual(t, "127.0.0.1:0", b.Addr())
		return nil
	}
	require.NoError(t, embed(t.Context(), t.TempDir()))
}

func TestReminder(t *testing.T) {
	srv := metaqtest.Start(t)
	srv.Send(metaqtest.Message{Topic: "reminders", Body: []byte("order 7"), Properties: map[string]string{"TIMER_DELAY_SEC": "1800"}})
	require.Empty(t, srv.Messages("reminders"))
	srv.Advance(30 * time.Minute)
	require.Len(t, srv.Messages("reminders"), 1)
}

func TestFailOver(t *testing.T) {
	nodes := metaqtest.StartCluster(t)
	nodes.Send(metaqtest.Message{Topic: "orders", Body: []byte("order 7")})
	nodes.Leader("").Kill() // of the control shard
	require.Len(t, nodes.Messages("orders"), 1)
}

func TestTransformAsDocumented(t *testing.T) {
	srv := metaqtest.Start(t)
	srv.Send(metaqtest.Message{Topic: "orders", Body: []byte("order 7")})
	c, err := client.New(srv.Addr())
	require.NoError(t, err)
	defer c.Shutdown(t.Context())
	producer, err := c.Producer()
	require.NoError(t, err)
	receiver, err := c.Receiver("billing", client.Subscribe("orders", ""))
	require.NoError(t, err)
	invoiceOf := func(order []byte) []byte { return append([]byte("invoice of "), order...) }

	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		err = receiver.Transform(ctx, producer, func(ctx context.Context, d *client.Delivery) ([]*client.Message, error) {
			return []*client.Message{{Topic: "invoices", Body: invoiceOf(d.Body)}}, nil
		})
	}()
	require.Eventually(t, func() bool { return len(srv.Messages("invoices")) == 1 }, time.Minute, 10*time.Millisecond)
	stop()
	<-ended
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, "invoice of order 7", string(srv.Messages("invoices")[0].Body))
}
