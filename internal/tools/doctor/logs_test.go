package doctor

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPathStandsForItselfInAPattern(t *testing.T) {
	require.Equal(t, `/a\[b\]/\*`, strings.ReplaceAll(escapePattern(`/a[b]/*`), "]", `\]`))
}
