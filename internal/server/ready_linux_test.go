package server_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/metaqio/metaq/internal/server"
)

// lines are those of a log.
type lines chan string

// Write implements io.Writer.
func (l lines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

// TestReadyFileComesWhenThereIsRoom: a server on a full disk serves, and whoever waits for the file gets it when the disk has room.
func TestReadyFileComesWhenThereIsRoom(t *testing.T) {
	disk := t.TempDir()
	if err := unix.Mount("tmpfs", disk, "tmpfs", 0, "size=64k"); err != nil {
		if os.Getenv("METAQ_TEST_SKIP") == "no" {
			t.Fatalf("missing, and METAQ_TEST_SKIP=no: the right to mount a small disk: %v", err)
		}
		t.Skipf("missing: the right to mount a small disk, which root has: %v", err)
	}
	t.Cleanup(func() { require.NoError(t, unix.Unmount(disk, unix.MNT_DETACH)) })
	other := filepath.Join(disk, "other")
	require.ErrorIs(t, os.WriteFile(other, make([]byte, 1<<20), 0o600), syscall.ENOSPC)

	s := settings(t, t.TempDir())
	s.ReadyFile = filepath.Join(disk, "ready")
	told := make(lines, 100)
	n, err := server.Open(server.Options{Settings: s, Log: slog.New(slog.NewTextHandler(told, nil))})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	for !strings.Contains(<-told, "the ready file cannot be written now") {
	}
	require.NoError(t, os.Remove(other))
	require.Eventually(t, func() bool { _, err := os.Stat(s.ReadyFile); return err == nil }, time.Minute, 5*time.Millisecond)
	cancel()
	require.NoError(t, errors.Join(<-ended, n.Close()))
	require.NoFileExists(t, s.ReadyFile)
}
