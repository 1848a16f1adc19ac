package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeysThatRocketMQIgnoresDoNotStopTheStart(t *testing.T) {
	s, report, err := load(t, "broker.conf", "brokerName=east\ndestroyMapedFileInterval=120000\nbrokerWeight=100\nsendMessageThreadPoolNum=16\n")
	require.NoError(t, err)
	require.Equal(t, "east", s.Shard)
	require.Len(t, report.Notes, 1)
	require.Len(t, report.Warnings, 2)
	require.Contains(t, report.Warnings[0], "line 3: brokerWeight: is ignored")
	require.Contains(t, report.Warnings[1], "line 4: sendMessageThreadPoolNum: is ignored")
}

func TestUnknownKeysThatMayMatterAreRefused(t *testing.T) {
	for _, line := range []string{
		"flushDiskTyp=SYNC_FLUSH", "fileReserveTime=720", "storePathRoot=/srv", "brokerRoles=SLAVE", "retentionTime=7d", "enableAcl=true", "useSSL=true",
		"adminPassword=x", "keep-everything=true", "some words",
	} {
		_, _, err := load(t, "broker.conf", line)
		require.ErrorContains(t, err, "there is no setting", line)
	}
	_, _, err := load(t, "metaq.yaml", "brokerWeight: 100")
	require.ErrorContains(t, err, "there is no setting")
	_, _, err = load(t, "", "", "brokerWeight=100")
	require.ErrorContains(t, err, "there is no setting")
}

func TestASyncMasterWithoutAClusterIsToldThatItHasTheOnlyCopy(t *testing.T) {
	const file = "brokerId=0\nbrokerRole=SYNC_MASTER\n"
	alone, report, err := load(t, "broker.conf", file)
	require.NoError(t, err)
	require.Len(t, report.Warnings, 1)
	require.Contains(t, report.Warnings[0], "line 2: brokerRole: SYNC_MASTER promises a copy on a second machine")
	_, err = CheckLive(map[string]string{"brokerRole": "SYNC_MASTER"}, alone)
	require.ErrorContains(t, err, "keeps the only copy")

	for _, assignment := range []string{"brokerRole=ASYNC_MASTER", "join=127.0.0.1:10911,127.0.0.2:10911,127.0.0.3:10911"} {
		_, report, err = load(t, "broker.conf", file, assignment)
		require.NoError(t, err)
		require.Empty(t, report.Warnings, assignment)
	}
}
