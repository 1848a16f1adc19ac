package daemon

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/testing/testenv"
)

func TestAnOversizedConfigurationIsRefusedCheaply(t *testing.T) {
	var names strings.Builder
	for i := range maxConfigSettings + 1 {
		fmt.Fprintf(&names, "a%d: 1\n", i)
	}
	for _, c := range [][3]string{
		{"metaq.yaml", strings.Repeat("#", maxConfigBytes+1), "more than 1048576 bytes"},
		{"metaq.yaml", names.String(), "more than 4096 settings"},
		{"metaq.yaml", strings.Repeat("a: 1\n", maxConfigSettings), `line 2: mapping key "a" already defined at line 1`},
		{"broker.conf", names.String(), "more than 4096 settings"},
		{"broker.conf", "a=" + strings.Repeat("b\\\n", maxContinuations+2), "line 1: the value goes on for more than 256 lines"},
	} {
		var err error
		allocated := testenv.Allocated(func() { _, _, err = load(t, c[0], c[1]) })
		if testenv.PoolsWork {
			require.Less(t, allocated, int64(64<<20), c[2])
		}
		require.ErrorContains(t, err, c[2])
	}
}
