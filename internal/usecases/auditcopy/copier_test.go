package auditcopy

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEventsWaitForTheirFileAndTheSurplusIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Copier
		var log, want strings.Builder
		path := filepath.Join(t.TempDir(), "missing", "audit.jsonl")
		c.To("audit-file", File(path), slog.New(slog.NewTextHandler(&log, nil)))
		for i := range maxWaiting {
			c.Add("", []byte(strconv.Itoa(i)))
			want.WriteString(strconv.Itoa(i) + "\n")
		}
		c.Add("", []byte("surplus"))
		require.Contains(t, log.String(), "event=surplus")

		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- c.Run(ctx) }()
		synctest.Wait()
		require.ErrorIs(t, c.Failure(), os.ErrNotExist)
		require.NoError(t, os.Mkdir(filepath.Dir(path), 0o700))
		<-time.After(2 * retryPause)
		require.NoError(t, c.Failure())

		stop()
		require.NoError(t, <-ended)
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, want.String(), string(text))
		require.EqualValues(t, 1, c.Lost.Load())
	})
}
