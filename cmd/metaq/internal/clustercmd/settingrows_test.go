package clustercmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client/admin"
)

func TestSettingsAreShownUnderTheirOwnNames(t *testing.T) {
	require.Equal(t, []settingRow{
		{"durability", "async", "flag", "flushDiskType=ASYNC_FLUSH"},
		{"enforce-rules", "true", "default", "authorizationEnabled=false"},
		{"max-delay", "1h", "flag", "timerMaxDelaySec=3600"},
		{"retention-time", "1h (rounded down)", "flag", "fileReservedTime=1"},
		{"zone", "a", "flag", ""},
		{"brokerId", "0", "fixed", ""},
	}, settingRows([]admin.Setting{
		{Name: "authorizationEnabled", Value: "false", Source: "default"}, {Name: "brokerId", Value: "0", Source: "fixed"},
		{Name: "fileReservedTime", Value: "1", Source: "flag"}, {Name: "flushDiskType", Value: "ASYNC_FLUSH", Source: "flag"},
		{Name: "timerMaxDelaySec", Value: "3600", Source: "flag"}, {Name: "zone", Value: "a", Source: "flag"},
	}))
	require.Equal(t, []settingRow{{"fileReservedTime", "72", "", "retention-time"}}, settingRows([]admin.Setting{{Name: "fileReservedTime", Value: "72"}}), "Apache RocketMQ")
}
