package console

import (
	"maps"
	"slices"
)

// The patterns of all routes.
var (
	Pages   = slices.Sorted(maps.Keys(pages))
	Actions = slices.Sorted(maps.Keys(actions))
)
