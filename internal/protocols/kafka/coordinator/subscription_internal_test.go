package coordinator

import (
	"regexp/syntax"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPatternIsChargedAboutItsSize(t *testing.T) {
	for _, pattern := range []string{`orders-.*`, `orders-\d{4}`, `(a{2,30}b){3,}`, `\p{L}+`, `[a-z]{1,100}`} {
		parsed, err := syntax.Parse(pattern, syntax.Perl)
		require.NoError(t, err)
		program, err := syntax.Compile(parsed.Simplify())
		require.NoError(t, err)
		require.GreaterOrEqual(t, estimateInstructions(pattern), instructionsOf(program), pattern)
	}
	require.Less(t, estimateInstructions(`orders-\d{4}`), 200)
}
