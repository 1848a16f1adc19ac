package sim

import (
	"os"
	"testing"
	_ "unsafe" // for go:linkname

	"github.com/stretchr/testify/require"
)

// idSource has the layout of package message's source of IDs, which draws its random part before a test can fix the random numbers.
//
//go:linkname idSource github.com/metaqio/metaq/message.globalKeyGenerator
var idSource *struct {
	_    uint64
	_    uintptr
	host [4]byte
	pid  uint16
	salt uint32
}

// fixMessageIDs makes IDs repeat. They reach the history through errors, and timing through the sizes of compressed data.
func fixMessageIDs(t *testing.T) {
	require.Equal(t, uint16(os.Getpid()), idSource.pid, "the layout has changed")
	idSource.host, idSource.pid, idSource.salt = [4]byte{192, 0, 2, 100}, 1, 1
}
