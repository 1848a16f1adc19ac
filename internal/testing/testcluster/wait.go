package testcluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/operator"
)

const (
	// patience ends a wait that hangs.
	patience = 3 * time.Minute
	// statusInterval is the pause between attempts that make requests.
	statusInterval = 50 * time.Millisecond
)

// poll calls done until it returns true or patience has passed.
func poll(interval time.Duration, done func(context.Context) bool) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for !done(ctx) && ctx.Err() == nil {
		time.Sleep(interval)
	}
}

// Until repeats f until it succeeds, because on a slow machine there may be an election at any time. If f never does, its last error fails the test.
func Until(t TB, f func() error) {
	t.Helper()
	var err error
	poll(statusInterval, func(context.Context) bool { err = f(); return err == nil })
	if err != nil {
		t.Fatalf("still failing after %v: %v", patience, err)
	}
}

// WaitPreferredLeaders waits until each node reports the given number of shards, each led by its preferred node. A new cluster is healthy
// earlier, but a leadership transfer fails calls that cannot be retried. The addresses are separated by semicolons.
func WaitPreferredLeaders(t TB, addresses string, shards int) {
	t.Helper()
	misplaced := func(s health.ShardStatus) bool { return s.Leader == "" || s.Leader != s.Preferred }
	for address := range strings.SplitSeq(addresses, ";") {
		var err error
		poll(statusInterval, func(ctx context.Context) bool {
			var s health.Status
			if s, err = (operator.Client{Address: address}).Status(ctx); err == nil && (len(s.Shards) != shards || slices.ContainsFunc(s.Shards, misplaced)) {
				err = fmt.Errorf("it reports %+v", s.Shards)
			}
			return err == nil
		})
		if err != nil {
			t.Fatalf("wait for the preferred leaders at node %s: %v", address, err)
		}
	}
}
