package server

import (
	"context"
	"errors"
	"sync"
	"syscall"
	"time"

	"github.com/metaqio/metaq/internal/daemon"
)

// readyRetryPause is the pause between attempts to write the ready file on a full disk.
const readyRetryPause = time.Second

// writeReady writes the ready file, and returns the function that removes it. On a full disk the server serves without the file, and writes
// it once there is free space.
func (n *Server) writeReady(ctx context.Context) (func() error, error) {
	write := func() (func() error, error) {
		return daemon.WriteReady(n.opts.Settings.ReadyFile, n.Addresses())
	}
	remove, err := write()
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) && !errors.Is(err, syscall.EROFS) {
		return remove, err
	}
	n.log.Warn("the ready file cannot be written now, and comes when the disk takes it: the server is ready all the same", "error", err)
	ctx, stop := context.WithCancel(ctx)
	var trying sync.WaitGroup
	trying.Go(func() {
		again := time.NewTicker(readyRetryPause)
		defer again.Stop()
		for err != nil {
			select {
			case <-ctx.Done():
				return
			case <-again.C:
				remove, err = write()
			}
		}
	})
	return func() error {
		stop()
		trying.Wait()
		if err != nil { // it never came
			return nil
		}
		return remove()
	}, nil
}
