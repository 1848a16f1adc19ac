package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestReadFileStopsAtItsLimit(t *testing.T) {
	cmd, in := new(cobra.Command), strings.NewReader("0123456789")
	cmd.SetIn(in)
	_, err := ReadFile(cmd, Stdin, 4)
	require.EqualError(t, err, "standard input has more than 4 bytes, which is the limit")
	require.Equal(t, 5, in.Len())

	cmd.SetIn(in)
	content, err := ReadFile(cmd, Stdin, 5)
	require.NoError(t, err)
	require.Equal(t, "56789", string(content))
}
