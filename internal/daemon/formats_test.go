package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachFormatNamesItsFirstRelease(t *testing.T) {
	for format := 1; format <= FormatVersion; format++ {
		require.NotEmpty(t, formatsSince[format], "format %d", format)
	}
}
