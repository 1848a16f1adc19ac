package main

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVersionWithoutTheMakefile(t *testing.T) {
	for noted, want := range map[debug.Module]string{
		{Version: "v0.2.0"}: "0.2.0",
		{Version: "v0.2.1-0.20260102030405-0123456789ab+dirty"}:  "0.2.1-0.20260102030405-0123456789ab+dirty",
		{Version: "v0.0.0", Replace: &debug.Module{Path: "../"}}: "unknown",
		{Version: "(devel)"}: "unknown",
		{}:                   "unknown",
	} {
		require.Equal(t, want, moduleVersion(&debug.BuildInfo{Main: noted}))
	}
	require.Equal(t, "unknown", moduleVersion(nil))
}
