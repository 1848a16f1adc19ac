package cli

import (
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func TestFlagsTakeUnits(t *testing.T) {
	var (
		wait  time.Duration
		size  int32
		hours int64
	)
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	DurationVar(flags, &wait, "wait", 0, "")
	SizeVar(flags, &size, "size", 1024, "")
	DurationInVar(flags, &hours, "hours", 0, time.Hour, "")
	require.Equal(t, "1KiB", flags.Lookup("size").DefValue)

	require.NoError(t, flags.Parse([]string{"--wait=2d", "--size=1MiB", "--hours=2d"}))
	require.Equal(t, []any{48 * time.Hour, int32(1 << 20), int64(48)}, []any{wait, size, hours})
	require.NoError(t, flags.Parse([]string{"--wait=1m30s", "--size=0x100", "--hours=72"}))
	require.Equal(t, []any{90 * time.Second, int32(256), int64(72)}, []any{wait, size, hours})

	require.ErrorContains(t, flags.Set("wait", "5"), "is not a duration")
	require.ErrorContains(t, flags.Set("size", "2GiB"), "too large")
	require.ErrorContains(t, flags.Set("hours", "90m"), "not a whole number of hours")
}
