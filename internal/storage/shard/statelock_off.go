//go:build !invariants

package shard

import "sync"

// stateLock guards the views. With the build tag "invariants" the lock also checks its callers.
type stateLock struct{ sync.RWMutex }

func (*stateLock) assertNotHeld() {}
