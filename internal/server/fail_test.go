package server_test

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// TestServerEndsWhenTheDiskFails: a sync that failed is fatal, whoever sent is told, and the process ends with the path.
func TestServerEndsWhenTheDiskFails(t *testing.T) {
	var bad atomic.Bool
	disk := errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if bad.Load() && op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, ".log") {
			return syscall.EIO
		}
		return nil
	}))
	s := settings(t, t.TempDir())
	n, err := server.Open(server.Options{Settings: s, Disk: disk})
	require.NoError(t, err)
	defer n.Close()
	done := make(chan error, 1)
	go func() { done <- n.Run(t.Context()) }()
	c, err := remoting.Dial(t.Context(), n.Addresses()[daemon.ListenerBroker], remoting.ClientOptions{Timeout: time.Minute})
	require.NoError(t, err)
	defer c.Close()

	require.Equal(t, protocol.RespSuccess, int(send(t, c).Code))
	bad.Store(true)
	a := send(t, c)
	require.Equal(t, protocol.RespServiceNotAvailable, int(a.Code), a.Remark)
	err = <-done
	require.ErrorIs(t, err, syscall.EIO)
	require.ErrorContains(t, err, "sync "+s.Data)
	require.ErrorContains(t, err, ".log")
}

// settings are those of a server on free ports with its data in a folder.
func settings(t *testing.T, folder string) daemon.Settings {
	t.Helper()
	s, _, err := daemon.Load(daemon.Sources{Flags: map[string]string{
		"data": folder, "nameserver-port": "0", "broker-port": "0", "grpc-port": "0", "http-port": "0",
	}})
	require.NoError(t, err)
	return s
}

func send(t *testing.T, c *remoting.Client) *protocol.Command {
	t.Helper()
	cmd := &protocol.Command{Code: protocol.ReqSendMessage, Version: protocol.ServerVersion, Body: []byte("x")}
	h := protocol.SendMessageRequest{ProducerGroup: []byte("P"), Topic: []byte("T"), DefaultTopic: []byte("TBW102"), DefaultTopicQueueNums: 1}
	h.Encode(&cmd.Ext)
	a, err := c.Call(t.Context(), cmd)
	require.NoError(t, err)
	return a
}
