package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/doctor"
)

func TestDoctorWarnsOfAnAddressThatNobodyListensOn(t *testing.T) {
	_, found := diagnose(t, t.TempDir(), "--advertise", "127.0.0.9")
	require.Equal(t, doctor.Warn, found["configuration configuration"].State)
	require.Contains(t, found["configuration configuration"].Found, "--advertise: clients are told 127.0.0.9:10911")
}
