package daemon

import (
	"maps"
	"slices"
	"strings"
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

func TestAnIgnoredKeyThatMovesOrBoundsDataIsWarnedOf(t *testing.T) {
	for line, advice := range map[string]string{
		"storePathCommitLog=/disk1/log,/disk2/log": "set data (storePathRootDir)", "storePathDLedgerCommitLog=/disk1": "set data",
		"diskMaxUsedSpaceRatio=60": "retention-bytes or disk-max-use", "enableCompaction=false": "cleanup.policy", "maxDelayTimeMills=60000": "max-delay",
	} {
		s, report, err := load(t, "broker.conf", line)
		require.NoError(t, err)
		require.Equal(t, Defaults().Data, s.Data)
		require.Len(t, report.Warnings, 1, line)
		key, value, _ := strings.Cut(line, "=")
		require.Contains(t, report.Warnings[0], key+": is ignored; ")
		require.Contains(t, report.Warnings[0], advice)
		_, err = CheckLive(map[string]string{key: value}, s)
		require.ErrorContains(t, err, advice)
	}
	_, report, err := load(t, "broker.conf", "storePathCommitLog=\ndiskMaxUsedSpaceRatio=75\nenableCompaction=true\n")
	require.NoError(t, err)
	require.Empty(t, report.Warnings, "these are RocketMQ's defaults")
	for _, f := range dataKeys {
		require.NotContains(t, slices.Concat(internalKeys, proxyInternals), f.key)
	}
	for _, key := range slices.Concat(internalKeys, proxyInternals, slices.Collect(maps.Keys(foreignKeys))) {
		if strings.HasPrefix(key, "storePath") && key != "storePathRootDir" {
			require.Equal(t, warned, foreignKeys[key].verdict, key)
		}
	}
}

func TestASuggestionMeansWhatWasMeant(t *testing.T) {
	for wrong, want := range map[string]string{
		"enableAcl": `did you mean "aclEnable"?`, "enableACL": `did you mean "aclEnable"?`, "time-retention": `did you mean "retention-time"?`,
		"retention": `did you mean "retention-time" or "retention-bytes"`, "enableTls": `did you mean "tls.enable"?`, "enableSsl": "lists them all",
	} {
		_, _, err := load(t, "", "", wrong+"=true")
		require.ErrorContains(t, err, want)
	}
	_, _, err := Load(Sources{Environ: []string{"METAQ_RETENTION=7d"}})
	require.NoError(t, err, "a variable of another program must not stop the start")
}
