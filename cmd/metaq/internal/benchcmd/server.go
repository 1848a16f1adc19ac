package benchcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/metaqio/metaq/internal/tools/localcluster"
)

// How long a server of our own may take to start and to stop.
const (
	ownStart = 30 * time.Second
	ownStop  = 15 * time.Second
)

// withOwnServer calls use with a server of this program, which runs on free loopback ports and has its data in a temporary folder.
func withOwnServer(ctx context.Context, durability string, use func(*localcluster.Node) error) (err error) {
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	dir, err := os.MkdirTemp("", "metaq-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	// The user's METAQ_ variables configure the server that is measured.
	node := &localcluster.Node{Program: []string{program}, Dir: dir, Args: []string{"--bind", "127.0.0.1", "--durability", durability}, Env: os.Environ()}
	starting, cancel := context.WithTimeout(ctx, ownStart)
	defer cancel()
	if err := (localcluster.Cluster{node}).Start(starting); err != nil {
		return err
	}
	err = use(node)
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), ownStop)
	defer cancel()
	// Ctrl-C reaches the server too, so it may have ended already.
	if stopErr := node.Stop(stopping); stopErr != nil && !errors.Is(stopErr, os.ErrProcessDone) {
		err = errors.Join(err, fmt.Errorf("stop server: %w", stopErr))
	}
	return err
}
