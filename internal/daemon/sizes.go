package daemon

import (
	"fmt"

	"github.com/metaqio/metaq/internal/base/units"
)

func parseSizeBetween(v string, low, high int64) (int64, error) {
	n, err := units.ParseSize(v)
	if err != nil {
		return 0, err
	}
	if n < low || n > high {
		return 0, fmt.Errorf("%s is not between %s and %s", v, units.FormatSize(low), units.FormatSize(high))
	}
	return n, nil
}

func size(field func(*Settings) *int64, low, high int64) binding {
	return bind("bytes", field, func(v string) (int64, error) { return parseSizeBetween(v, low, high) }, units.FormatSize).between(units.FormatSize(low), units.FormatSize(high))
}

// sizeOrAuto stores auto as -1.
func sizeOrAuto(field func(*Settings) *int64, high int64) binding {
	return bind("bytes", field, func(v string) (int64, error) {
		if v == auto {
			return -1, nil
		}
		return parseSizeBetween(v, 0, high)
	}, func(n int64) string {
		if n < 0 {
			return auto
		}
		return units.FormatSize(n)
	}).between(units.FormatSize(0), units.FormatSize(high))
}

func intSize(field func(*Settings) *int, low, high int64) binding {
	return bind("bytes", field, func(v string) (int, error) {
		n, err := parseSizeBetween(v, low, high)
		return int(n), err
	}, func(n int) string { return units.FormatSize(int64(n)) }).between(units.FormatSize(low), units.FormatSize(high))
}
