package cluster

import (
	"errors"

	"github.com/metaqio/metaq/internal/cluster/handshake"
)

// MayBeSingle reports whether the error of an [Operator] leaves open that the server runs without --join.
func MayBeSingle(err error) bool {
	return errors.Is(err, handshake.ErrNoNode) || errors.Is(err, handshake.ErrNoSecret)
}
