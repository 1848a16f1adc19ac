package server_test

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/server"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
)

// configured is a server with a broker.conf.
type configured struct {
	*server.Server
	t          *testing.T
	data, file string
	disk       vfs.FS
	reload     *daemon.Reload
	admin      *admin.Client
	stop       func()
}

func startConfigured(t *testing.T, disk vfs.FS, conf string) *configured {
	c := &configured{t: t, data: t.TempDir(), file: filepath.Join(t.TempDir(), "broker.conf"), disk: disk, stop: func() {}}
	t.Cleanup(func() { c.stop() })
	c.restart(conf)
	return c
}

func (c *configured) load() (daemon.Settings, daemon.Report, error) {
	return daemon.Load(daemon.Sources{Files: []string{c.file}, Environ: []string{"METAQ_MAX_TOPICS=77"}, Flags: map[string]string{
		"data": c.data, "nameserver-port": "0", "broker-port": "0", "grpc-port": "-1", "http-port": "-1", "segment-bytes": "1MiB",
		"max-message-bytes": "256KiB", "disk-max-use": "100", "disk-stop-use": "100",
	}})
}

func (c *configured) restart(conf string) {
	c.stop()
	require.NoError(c.t, os.WriteFile(c.file, []byte(conf), 0o600))
	s, report, err := c.load()
	require.NoError(c.t, err)
	c.reload = daemon.NewReload(s, report.Origins, c.load, slog.New(slog.DiscardHandler))
	c.Server, err = server.Open(server.Options{Settings: s, Reload: c.reload, Disk: c.disk})
	require.NoError(c.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	c.admin, err = admin.Connect(ctx, c.Address(), admin.Options{Timeout: time.Minute})
	require.NoError(c.t, err)
	c.stop = sync.OnceFunc(func() {
		c.admin.Close()
		cancel()
		require.NoError(c.t, <-ended)
		require.NoError(c.t, c.Close())
	})
}

func (c *configured) set(name, value string) {
	c.t.Helper()
	require.NoError(c.t, c.admin.SetConfig(c.t.Context(), c.Address(), map[string]string{name: value}))
}

// shows checks a setting's value and a part of its source.
func (c *configured) shows(name, value, source string) {
	c.t.Helper()
	list, err := c.admin.Settings(c.t.Context(), c.Address())
	require.NoError(c.t, err)
	i := slices.IndexFunc(list, func(s admin.Setting) bool { return s.Name == name })
	require.GreaterOrEqual(c.t, i, 0, name)
	require.Equal(c.t, value, list[i].Value, name)
	require.Contains(c.t, list[i].Source, source, name)
}

// ask sends a request to the name server's port, and gives the body of its answer.
func (c *configured) ask(code int32, body string) string {
	c.t.Helper()
	conn, err := remoting.Dial(c.t.Context(), c.Addresses()[daemon.ListenerNameserver], remoting.ClientOptions{Timeout: time.Minute})
	require.NoError(c.t, err)
	defer conn.Close()
	a, err := conn.Call(c.t.Context(), &protocol.Command{Code: code, Body: []byte(body)})
	require.NoError(c.t, err)
	require.Zero(c.t, a.Code, a.Remark)
	return string(a.Body)
}

func (c *configured) awaitStored(overrides int) {
	require.Eventually(c.t, func() bool { return len(c.Broker().Overrides()) == overrides }, time.Minute, 5*time.Millisecond)
}

func TestSettingsSayWhereTheyComeFrom(t *testing.T) {
	c := startConfigured(t, nil, "fileReservedTime=48\ndeleteWhen=03;04\n")
	c.shows("fileReservedTime", "48", "broker.conf: fileReservedTime")
	c.shows("max-topics", "77", "METAQ_MAX_TOPICS")
	c.shows("maxMessageSize", "262144", "--max-message-bytes")
	c.shows("traceOn", "true", "default")
	c.shows("brokerRole", "ASYNC_MASTER", "fixed")
	c.shows("deleteWhen", "03;04", "at any hour")
	c.set("deleteWhen", "15")
	require.Contains(t, c.ask(protocol.ReqGetBrokerConfig, ""), "deleteWhen=15\n")

	for listener, codes := range map[string][2]int32{
		daemon.ListenerBroker:     {protocol.ReqGetBrokerConfig, protocol.ReqUpdateBrokerConfig},
		daemon.ListenerNameserver: {protocol.ReqGetNamesrvConfig, protocol.ReqUpdateNamesrvConfig},
	} {
		_, port, _ := net.SplitHostPort(c.Addresses()[listener])
		require.Contains(t, c.ask(codes[0], ""), "listenPort="+port+"\n")
		c.ask(codes[1], "listenPort="+port) // it is so already
	}
}

func TestOverridesOutliveRetentionAndTheViews(t *testing.T) {
	const conf = "fileReservedTime=48\npacked-records=off\ncompress-after=off\n"
	c := startConfigured(t, nil, conf)
	format := c.format
	require.Equal(t, 1, format())
	c.set("fileReservedTime", "1000")
	c.set("retention-bytes", "2MiB")
	c.ask(protocol.ReqUpdateNamesrvConfig, "orderMessageEnable=true")
	require.Equal(t, 3, format())
	for range 24 {
		_, err := c.admin.Send(t.Context(), admin.Queue{Topic: "T"}, admin.Outgoing{Body: make([]byte, 200_000)})
		require.NoError(t, err)
	}
	require.Eventually(t, func() bool { return c.Broker().Shard().Log().Start() > 0 }, time.Minute, 5*time.Millisecond)
	for _, lost := range []string{"nothing", "broker-a/views", "nameserver"} {
		c.stop()
		require.NoError(t, os.RemoveAll(filepath.Join(c.data, lost)))
		c.restart(conf)
		c.shows("fileReservedTime", "1000", "set over the network by 127.0.0.1:")
		require.Equal(t, 1000*time.Hour, c.Broker().Config().RetentionTime, lost)
		require.Contains(t, c.ask(protocol.ReqGetNamesrvConfig, ""), "orderMessageEnable=true", lost)
	}
}

func TestTheLaterOfOverrideAndConfigurationWins(t *testing.T) {
	c := startConfigured(t, nil, "fileReservedTime=48\ntransactionCheckMax=5\n")
	c.set("retention-time", "9h")
	c.set("fileReservedTime", "10") // the same by its other name
	c.set("transactionCheckMax", "6")
	c.set("traceOn", "false")
	c.reload.Do()
	c.shows("fileReservedTime", "10", "overrides "+c.file)

	c.restart("fileReservedTime=96\n")
	c.shows("fileReservedTime", "96", c.file)
	c.shows("transactionCheckMax", "6", "overrides default") // to leave it out is no new value
	c.awaitStored(2)

	require.NoError(t, os.WriteFile(c.file, []byte("transactionCheckMax=7\n"), 0o600))
	c.reload.Do()
	c.shows("transactionCheckMax", "7", c.file)
	c.awaitStored(1)
	c.set("traceOn", daemon.Unset)

	c.restart("fileReservedTime=48\ntransactionCheckMax=5\n") // what has ended does not come back
	c.shows("fileReservedTime", "48", c.file)
	c.shows("transactionCheckMax", "5", c.file)
	c.shows("traceOn", "true", "default")
}

func TestSettingsOfTheNameServerFollowTheSameRule(t *testing.T) {
	const conf = "orderMessageEnable=true\n"
	c := startConfigured(t, nil, conf)
	require.Contains(t, c.ask(protocol.ReqGetNamesrvConfig, ""), conf)
	c.ask(protocol.ReqUpdateNamesrvConfig, "orderMessageEnable=false\nenableTopicList=false")
	c.stop()
	older := `{"format":"metaq-nameserver","version":1,"settings":{"productEnvName":"older","enableTopicList":"true"}}`
	require.NoError(t, os.WriteFile(filepath.Join(c.data, "nameserver", "nameserver.json"), []byte(older), 0o600))
	c.restart(conf)
	require.Regexp(t, `(?s)enableTopicList=false.*orderMessageEnable=false.*productEnvName=older`, c.ask(protocol.ReqGetNamesrvConfig, ""))
	c.shows("orderMessageEnable", "false", "overrides "+c.file)
	c.set("orderMessageEnable", daemon.Unset)
	c.set("enableTopicList", daemon.Unset)
	require.Regexp(t, `(?s)enableTopicList=true.*orderMessageEnable=true`, c.ask(protocol.ReqGetNamesrvConfig, ""))
}

func TestAChangeOnAFullDiskCountsAtOnceAndIsStoredLater(t *testing.T) {
	var full atomic.Bool
	c := startConfigured(t, errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && op.Kind == errorfs.OpFileWriteAt && strings.HasSuffix(op.Path, ".log") {
			return syscall.ENOSPC
		}
		return nil
	})), "")
	full.Store(true)
	c.set("fileReservedTime", "1")
	require.Equal(t, time.Hour, c.Broker().Config().RetentionTime)
	require.Empty(t, c.Broker().Overrides())
	full.Store(false)
	c.awaitStored(1)
}

func TestC179OverridesTakeEffect(t *testing.T) {
	c := startConfigured(t, nil, "autoCreateTopicEnable=false\n")
	c.set("autoCreateTopicEnable", "true")
	c.restart("autoCreateTopicEnable=false\n")
	_, err := c.admin.Send(t.Context(), admin.Queue{Topic: "T"}, admin.Outgoing{Body: []byte("x")})
	require.NoError(t, err)

	c.set("max-connections", "1")
	second, err := admin.Connect(t.Context(), c.Address(), admin.Options{Timeout: time.Minute})
	if err == nil {
		defer second.Close()
		_, err = second.Brokers(t.Context())
	}
	require.Error(t, err)
}

func TestC191PathsCannotBeChangedOverTheNetwork(t *testing.T) {
	c := startConfigured(t, nil, "")
	conn, err := remoting.Dial(t.Context(), c.Address(), remoting.ClientOptions{Timeout: time.Minute})
	require.NoError(t, err)
	defer conn.Close()
	for _, code := range []int32{protocol.ReqUpdateBrokerConfig, protocol.ReqUpdateNamesrvConfig} {
		for _, key := range []string{"configStorePath", "kvConfigPath", "brokerConfigPath", "storePathRootDir", "data", "ready-file"} {
			a, err := conn.Call(t.Context(), &protocol.Command{Code: code, Body: []byte(key + "=" + filepath.Join(c.data, "other"))})
			require.NoError(t, err)
			require.Contains(t, []int32{protocol.RespNoPermission, protocol.RespInvalidParameter}, a.Code, key)
		}
	}
	require.Empty(t, c.Broker().Overrides())
}

func TestHAStatusIsThatOfAMasterWithoutSlaves(t *testing.T) {
	body := startConfigured(t, nil, "").ask(protocol.ReqGetBrokerHaStatus, "")
	require.Regexp(t, `"haConnectionInfo":\[\],"inSyncSlaveNums":0,"master":true,"masterCommitLogMaxOffset":[1-9]`, body)
}
