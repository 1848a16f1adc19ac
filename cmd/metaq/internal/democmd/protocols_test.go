package democmd

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestATakenPortIsReplacedWithANote(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer other.Close()

	l, sentence, err := protocol{clients: "Clients", usual: other.Addr().String()}.listen(true)
	require.NoError(t, err)
	defer l.Close()
	require.Equal(t, "Clients use "+l.Addr().String()+", because another program has "+other.Addr().String()+".", sentence)
}
