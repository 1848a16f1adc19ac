package doctor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAWrongClockFailsAndTooFewFilesWarn(t *testing.T) {
	f := &findings{}
	checkClock(f, oldest.Add(-time.Second))
	require.Equal(t, Fail, f.list[0].State)
	f = &findings{}
	checkOpenFiles(f, 1<<40)
	require.Equal(t, Warn, f.list[0].State)
}
