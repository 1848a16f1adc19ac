package daemon

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
)

func inUTF16(order binary.AppendByteOrder, content string) string {
	var b []byte
	for _, code := range utf16.Encode([]rune(content)) {
		b = order.AppendUint16(b, code)
	}
	return string(b)
}

// requireMeans checks that a file gives the same settings as assignments, which are separated by "|".
func requireMeans(t *testing.T, name, content, assignments string) {
	t.Helper()
	want, _, err := load(t, "", "", strings.Split(assignments, "|")...)
	require.NoError(t, err)
	got, _, err := load(t, name, content)
	require.NoError(t, err, "%s: %q", name, content)
	require.Equal(t, want, got, "%s: %q", name, content)
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	for _, c := range []struct{ name, content, means string }{
		{"broker.conf", "brokerName = east\n# note\nmessageDelayLevel = 2s \\\n  4m\nstorePathRootDir = /srv/队列\n", "shard=east|message-delay-levels=2s 4m|data=/srv/队列"},
		{"namesrv.conf", "# note\nlistenPort = 7000\n", "nameserver-port=7000"},
		{"metaq.yaml", "shard: east\n# note\nnameservers:\n  - a:1\ndata: /srv/队列\n", "shard=east|nameservers=a:1|data=/srv/队列"},
	} {
		windows := strings.ReplaceAll(c.content, "\n", "\r\n")
		for _, saved := range []string{
			c.content, windows, "\ufeff" + windows, strings.ReplaceAll(c.content, "\n", "\r"), strings.TrimSpace(c.content),
			inUTF16(binary.LittleEndian, "\ufeff"+windows), inUTF16(binary.BigEndian, "\ufeff"+windows),
			inUTF16(binary.LittleEndian, c.content), inUTF16(binary.BigEndian, c.content),
			strings.ReplaceAll(c.content, "note", "\xc5\xe4\xd6\xc3 caf\xe9 \x00 \xc2\x85x \x95\\"),
			strings.ReplaceAll(c.content, " ", "\u00a0"), "```text\n" + c.content + "```\n", "\x1b[1;32m" + c.content + "\x1b[0m",
		} {
			requireMeans(t, c.name, saved, c.means)
		}
		requireMeans(t, strings.ToUpper(c.name)+".txt", c.content, c.means)
	}
}

func TestPropertiesAsPeopleWriteThem(t *testing.T) {
	for _, c := range [][2]string{
		{"brokerId=0 # first\nbrokerRole=SYNC_MASTER\t// role\nfileReservedTime=12#half a day\nlistenPort=7000 ; port", "retention-time=12h|broker-port=7000"},
		{"; one\n// two\n! three\nbrokerName east # see D:\\docs\\\nlistenPort: 7000", "shard=east|broker-port=7000"},
		{"brokerIP1=\"127.0.0.1\"\nbrokerName='east' # it's new\nbrokerClusterName=“shop”", "brokerIP1=127.0.0.1|shard=east|cluster=shop"},
		{"storePathRootDir=/srv/mq #存储", "data=/srv/mq"},
		{"storePathRootDir=/srv/c#/disk #2/a$b/me@x/~/50%", "data=/srv/c#/disk #2/a$b/me@x/~/50%"},
		{`storePathRootDir=/srv/a \#b/\u961f`, "data=/srv/a #b/队"},
		{`storePathRootDir="/srv/a # b" # c`, "data=/srv/a # b"},
		{`namesrvAddr=a\:1 ; b:2, [::1]:3 ; all three`, "nameservers=a:1;b:2;[::1]:3"},
		{"messageDelayLevel=2s, 4m ; 1h", "message-delay-levels=2s 4m 1h"},
		{"fileReservedTime=3 Days\ntransactionTimeOut=9s\ntimerMaxDelaySec=5 min\ndiskSpaceWarningLevelRatio=95 %", "retention-time=72h|transaction-timeout=9s|max-delay=5m|disk-stop-use=95"},
		{"maxMessageSize=8388608", "max-message-bytes=8MiB|ring-bytes=128MiB"},
		{"mapedFileSizeCommitLog=67108864\nmapedFileSizeConsumeQueue=6000", "segment-bytes=64MiB"},
		{"mappedFileSizeCommitLog=32m\nmapedFileSizeCommitLog=64m", "segment-bytes=32MiB"},
		{"brokerName=west\nbrokerName=east\nnamesrvAddr=\nstorePathIndex=${user.home}/\xd6", "shard=east"},
		{"serverSocketBacklog=64\nhaSlaveFallbehindMax=1\nfilterServerNums=0\nautoTraceBrokerEnable=true\nsocksProxyConfig={}\nbrokerName=east", "shard=east"},
		{"RocketMQLog:WARN No appenders\n2024-03-01 08\\:00\\:01 INFO main - brokerName=east\n08:00:01.120 [main] INFO  Console - listenPort=7000", "shard=east|broker-port=7000"},
		{"============Master: 127.0.0.1:10911============\nbrokerName          =  east\nhaMasterAddress     =  \n", "shard=east"},
		{"listenPort=7000\nkvConfigPath=/x\nreturnOrderTopicConfigToBroker=true", "nameserver-port=7000"},
		{"listenPort=7000\nkvConfigPath=/x\nbrokerName=east", "broker-port=7000|shard=east"},
	} {
		requireMeans(t, "mq.properties", c[0], c[1])
	}
	requireMeans(t, "name-server.conf", "listenPort=7000", "nameserver-port=7000")
}

func TestYAMLAsPeopleWriteIt(t *testing.T) {
	for _, c := range [][2]string{
		{"message-delay-levels: [2s, 4m, 1h]", "message-delay-levels=2s 4m 1h"},
		{"nameservers: |\n  a:1\n  b:2\n", "nameservers=a:1;b:2"},
		{"---\n---\nshard: east\n---\nshard: east\ncluster: shop\n---\n", "shard=east|cluster=shop"},
		{"shard: &name east\ncluster: *name\n<<: {retention-time: 12 hours}", "shard=east|cluster=east|retention-time=12h"},
	} {
		requireMeans(t, "metaq.yaml", c[0], c[1])
	}
	requireMeans(t, "metaq.json", "// by hand\n"+`{"shard": "east", "data": "\/srv\/mq"}`, "shard=east|data=/srv/mq")
	requireMeans(t, "metaq.json", `{"shard": "east", "advertise": {"broker": "h:1"}}`, "shard=east|advertise=broker=h:1")
}

func TestProblemsAreToldInTheWordsOfTheFile(t *testing.T) {
	for name, cases := range map[string][][2]string{
		"broker.conf": {
			{"messageDelayLevel=1s \\\r\n 2s\r\nfileReservedTime=long", `line 3: fileReservedTime: "long" is not a whole number of hours`},
			{"fileReservedTime=0", "line 1: fileReservedTime=0: 0s is not between 1m and"},
			{"brokerName=a/b", "line 1: brokerName=a/b: has the character '/'"},
			{"brokerId=2 # slave", "line 1: brokerId: brokerId=2 is refused, because there are no slave brokers; expected is 0"},
			{"rejectPullConsumerEnable=true", "line 1: rejectPullConsumerEnable: rejectPullConsumerEnable=true is refused"},
			{"\nbindAddress=0.0.0.0", "line 2: bindAddress: 0.0.0.0 can be reached from outside, and clients are not authenticated: bind to"},
			{"diskSpaceWarningLevelRatio=60", "line 1: diskSpaceWarningLevelRatio: 60 is below diskSpaceCleanForciblyRatio (85)"},
			{"diskSpaceCleanForciblyRatio=95", "line 1: diskSpaceWarningLevelRatio: 90 is below diskSpaceCleanForciblyRatio (95)"},
			{"diskSpaceCleanForciblyRatio=0.8", `line 1: diskSpaceCleanForciblyRatio: "0.8" is not a whole number between 10 and 100`},
			{"listenPort=9878", "line 1: vip-port (listenPort − 2): 9876 is the"},
			{"brokerIP1=192.168.x.x", `line 1: brokerIP1: "192.168.x.x" is not an IP address`},
			{"brokerIP1=127.0.0.1:7000", `line 1: brokerIP1: "127.0.0.1:7000" is not one IP address or host name without a port`},
			{"brokerName＝east", `line 1: brokerName＝east: there is no setting "brokerName＝east" ('＝' is a full-width character: type '=')`},
			{"storePathRootDir=~/mq", `line 1: storePathRootDir: "~/mq" begins with ~`},
			{"storePathRootDir=D:/mq", `line 1: storePathRootDir: "D:/mq" is a Windows path`},
			{"storePathRootDir='/mq", `line 1: storePathRootDir: "'/mq" begins with a quotation mark`},
			{"storePathRootDir=/caf\xe9", "line 1: storePathRootDir: \"/caf\ufffd\" is not UTF-8"},
			{"\nabortFile=C:\\users", "line 2: parse properties"},
			{"====a:1====\n====b:1====", "line 2: this is output of mqadmin for several servers"},
			{"BROKER  SETTING  VALUE\n", "line 1: this is a table of metaq cluster config"},
			{"brokerId=0\n" + inUTF16(binary.LittleEndian, "brokerId=0"), "line 2: has zero bytes"},
			{inUTF16(binary.LittleEndian, "#\n") + "listenPort=7000\n", "line 2: the file begins as UTF-16 but does not end so"},
		},
		"metaq.yaml": {
			{"shard: a\n---\nshard: b", `line 3: shard: "b" contradicts "a" of an earlier document (line 1)`},
			{"shard: a\nshard: b", `parse YAML: unmarshal errors: line 2: mapping key "shard" already defined at line 1`},
			{"\nnameservers:\n  - a", `line 2: nameservers: "a" is not host:port`},
			{"nameservers:\n\t- a:1", `line 2: "\t- a:1" is indented with a tab`},
			{"shard=a", `line 1: "shard=a" has "="`},
			{"cluster: c\nshard:a", `line 2: "shard:a" needs a colon and a space`},
			{"data: [a, b]", "line 1: data=a,b: is a list or a map"},
			{"metaq:\n  shard: a", "parse YAML: line 1: metaq: is no setting, and settings are flat"},
			{"apiVersion: v1\nkind: ConfigMap", "parse YAML: line 2: this is a Kubernetes ConfigMap"},
		},
	} {
		for _, c := range cases {
			_, _, err := load(t, name, c[0])
			require.ErrorContains(t, err, name+": "+c[1])
			require.NotContains(t, err.Error(), "\n", "one mistake, one message")
		}
	}
}

func TestOpenVariablesAreRefused(t *testing.T) {
	for _, value := range []string{"${user.home}/mq", "${IP:-a}", "$IP", "$(POD_IP)", "{{ .Values.ip }}", "{{ ip }}/x", "{ip}", "<your ip>", "%IP%", "@ip@", "__IP__"} {
		for _, key := range []string{"storePathRootDir", "brokerIP1", "brokerId", "fileReservedTime", "namesrvAddr"} {
			for _, name := range []string{"broker.conf", "metaq.yaml"} {
				_, _, err := load(t, name, key+": "+value)
				require.ErrorContains(t, err, name+": line 1: ", value)
				require.ErrorContains(t, err, "that nobody filled in", value)
			}
		}
	}
	_, _, err := load(t, "broker.conf", "storePathRootDir=${DIR}\nbrokerIP1=${IP}", "data=/d", "advertise=h")
	require.NoError(t, err, "a later source has replaced them")
	_, _, err = Load(Sources{Environ: []string{"METAQ_ADVERTISE=$(POD_IP)"}})
	require.ErrorContains(t, err, "is not an IP address or a host name")
}

func TestSenderWithANameIsNoPlaceholder(t *testing.T) {
	const from = "MetaQ Alarms <metaq@example.com>"
	requireMeans(t, "metaq.yaml", `alarm-mail-from: "`+from+`"`, "alarm-mail-from="+from)
	requireMeans(t, "metaq.yaml", "alarm-mail-from: "+from, "alarm-mail-from="+from)
	requireMeans(t, "broker.conf", "alarm-mail-from="+from, "alarm-mail-from="+from)
	for _, value := range []string{"MetaQ <your address>", "MetaQ <metaq@${DOMAIN}>", "${NAME} <metaq@example.com>"} {
		_, _, err := load(t, "metaq.yaml", "alarm-mail-from: "+value)
		require.ErrorContains(t, err, "that nobody filled in", value)
	}
}

func TestDataFolderWithALiteralNameIsKept(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dir := range []string{"${user.home}/mq", "mq # messages", `"mq"`, "~/mq"} {
		require.NoError(t, os.MkdirAll(dir, 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, nodeName), nil, 0o600))
		s, report, err := load(t, "broker.conf", "storePathRootDir="+dir)
		require.NoError(t, err)
		require.Equal(t, dir, s.Data)
		require.Contains(t, strings.Join(report.Warnings, "\n"), "is taken literally")
	}
}

func TestLinesWithoutEffectAreNoted(t *testing.T) {
	for content, note := range map[string]string{
		"# nothing":                  "holds no settings",
		"brokerName=":                "line 1: brokerName: is empty, and sets nothing",
		"brokerName=a\nbrokerName=b": "line 1: brokerName: is replaced by line 2",
		"topicQueueLockNum=32":       "line 1: topicQueueLockNum: not needed",
	} {
		_, report, err := load(t, "broker.conf", content)
		require.NoError(t, err)
		require.Contains(t, strings.Join(report.Notes, "\n"), note)
	}
}
