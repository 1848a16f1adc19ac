package cluster

import "errors"

// MayBeSingle reports whether the error of an [Operator] leaves open that the server runs without --join.
func MayBeSingle(err error) bool { return errors.Is(err, errNoNode) || errors.Is(err, errNoSecret) }
