package ops_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func startWithBrokerConf(t *testing.T, content string, more ...string) *server {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "broker.conf")
	require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
	return start(t, dir, append(more, "--config", file)...)
}

func TestBodyAsLargeAsBrokerConfAllows(t *testing.T) {
	s := startWithBrokerConf(t, "maxMessageSize=8388608\n", "--set", "segment-bytes=128MiB")
	c := s.dial()
	c.mustSend("T", 0, []byte(strings.Repeat("x", 8<<20)))
	got := c.read("T", 0)
	require.Len(t, got, 1)
	require.Equal(t, 8<<20, strings.Count(got[0], "x"))
	s.stop()
}

func TestStartWarnsOfAnAddressThatNobodyListensOn(t *testing.T) {
	s := startWithBrokerConf(t, "brokerIP1=127.0.0.9\n")
	s.awaitLog("line 1: brokerIP1: clients are told 127.0.0.9")
	s.stop()
}
