//go:build !linux || portable

package commitlog

import "errors"

// ringMappable says that mapTwice exists. Elsewhere the plain ring serves.
const ringMappable = false

func mapTwice(int) ([]byte, error) { return nil, errors.ErrUnsupported }

func unmapTwice([]byte) error { return nil }
