package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/tools/doctor"
)

func TestDoctorWarnsOfAnAddressThatNobodyListensOn(t *testing.T) {
	_, found := diagnose(t, t.TempDir(), "--advertise", "127.0.0.9")
	require.Equal(t, doctor.Warn, found["configuration configuration"].State)
	require.Contains(t, found["configuration configuration"].Found, "--advertise: clients are told 127.0.0.9:10911")
}

func TestTheStartWarnsOfAnAddressThatNobodyListensOn(t *testing.T) {
	file := filepath.Join(t.TempDir(), "broker.conf")
	require.NoError(t, os.WriteFile(file, []byte("brokerIP1=127.0.0.9\nlistenPort=0\n"), 0o600))
	// A file is no data folder, so the server ends by itself.
	_, _, stderr := metaq("server", "--config", file, "--data", file, "--nameserver-port=-1", "--grpc-port=-1", "--http-port=-1")
	require.Regexp(t, `WARN.*broker.conf: line 1: brokerIP1: clients are told 127.0.0.9, where this server does not listen`, stderr)
}
