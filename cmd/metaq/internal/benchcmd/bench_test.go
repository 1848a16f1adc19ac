package benchcmd

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMicros(t *testing.T) {
	for us, want := range map[float64]string{1: "1 µs", 999.4: "999 µs", 1500: "1.50 ms", 12345: "12.3 ms", 2.5e6: "2.50 s"} {
		require.Equal(t, want, micros(us))
	}
}
