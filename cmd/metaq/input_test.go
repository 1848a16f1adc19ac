package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAmbiguousTagsAreShownOrRefused(t *testing.T) {
	l := startLive(t)
	l.ok("message send --topic orders --tag new||paid --body x")
	l.says(exitDone, `messages with an ambiguous tag, such as "new||paid": 1`, "topic show orders")
	l.says(exitFailed, "it is lenient or strict", "topic update orders --attribute tag.policy=STRICT")
	l.ok("topic update orders --attribute tag.policy=strict")
	l.says(exitFailed, "`metaq topic update orders --attribute tag.policy=lenient`", "message send --topic orders --tag new||paid --body x")
	l.ok("topic update orders --attribute tag.policy=lenient")
	l.ok("message send --topic orders --tag new||paid --body x")
}

func TestADashIsStandardInput(t *testing.T) {
	l := startLive(t)
	require.Contains(t, l.typing("\ufeffmode: trial\r\nproduction: Yes\r\n", "environment set --dry-run -o json --file -"), `"production": true`)
	acl, err := os.ReadFile("internal/accesscmd/testdata/plain_acl.yml")
	require.NoError(t, err)
	require.Contains(t, l.typing(string(acl), "access import - --dry-run"), "ShopOrders")
	session := l.typing(l.ok("access init"), "access login admin")
	require.Contains(t, l.typing("\ufeff"+session+"\r\n", "access whoami --token-file -"), "admin")

	for _, line := range []string{"message send --topic t", "message send --topic t --file -", "environment set --yes --file -", "cluster status --cluster-secret-file -"} {
		root := newRoot(new(strings.Builder), new(strings.Builder))
		root.SetIn(strings.NewReader(session))
		root.SetArgs(append(strings.Fields(line), "--token-file", "-", "--server", l.server))
		require.ErrorContains(t, root.Execute(), "standard input is needed twice", line)
	}
}
