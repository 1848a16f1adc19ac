package admin

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnEscapedSettingIsReadBackExactly(t *testing.T) {
	const value = "a\r\n\tb\\r=#!"
	require.Equal(t, value, unescapeProperty(escapeProperty(value)))
}
