package daemon

import (
	"maps"
	"slices"

	"github.com/metaqio/metaq/internal/base/spelling"
)

// Nearest returns the known name of a setting, ours or RocketMQ's, that is most like a wrong one, or "" when nothing is like it.
func Nearest(wrong string) string {
	return spelling.Nearest(wrong, slices.Concat(slices.Sorted(maps.Keys(byName)), slices.Sorted(maps.Keys(foreignKeys))))
}
