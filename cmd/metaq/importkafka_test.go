package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/testing/testenv"
	"github.com/metaqio/metaq/internal/tools/mirrorcheck"
)

func TestImportKafkaComparesTwoServers(t *testing.T) {
	const password = "the-first-secret"
	certificate, secret := filepath.Join(t.TempDir(), "server.pem"), filepath.Join(t.TempDir(), "secret")
	testenv.ServerCertificate(t, certificate, time.Hour)
	require.NoError(t, os.WriteFile(secret, []byte(password+"\n"), 0o600))
	start := func(settings map[string]string) *testcluster.Node {
		settings["data"], settings["segment-bytes"], settings["disk-stop-use"], settings["disk-max-use"] = t.TempDir(), "16MiB", "100", "100"
		node := testcluster.NewNode(t)
		node.Start(t.Context(), testcluster.Config{Settings: settings, Kafka: true})
		node.WaitOpen()
		return node
	}
	open := start(map[string]string{})
	guarded := start(map[string]string{
		"require-authentication": "true", "initial-user": `{"username":"root","password":"` + password + `"}`,
		"tls-cert-file": certificate, "tls-key-file": certificate,
	})
	fill := strings.NewReplacer(
		"SIDES", "--from "+open.KafkaAddr()+" --to "+guarded.KafkaAddr(), "BACK", "--from "+guarded.KafkaAddr()+" --to "+open.KafkaAddr(),
		"SECRET", secret, "CERTIFICATE", certificate, "OPEN", open.Addr(), "GUARDED", guarded.Addr())
	says := func(want int, text, line string) string {
		t.Helper()
		code, stdout, stderr := metaq(strings.Fields(fill.Replace(line))...)
		require.Equal(t, want, code, "%s: %s%s", line, stdout, stderr)
		require.Contains(t, stdout+stderr, text, line)
		return stdout
	}
	const signedIn = " SIDES --to-user root --to-secret-file SECRET --to-tls-ca CERTIFICATE"
	says(exitDone, "", "topic create shop.orders --queues 2 --server OPEN")
	for _, mechanism := range []string{"plain", "SCRAM-SHA-256", "scram-sha-512"} {
		require.Empty(t, says(exitDone, "nothing keeps the mirror from starting", "import kafka check"+signedIn+" --to-mechanism "+mechanism))
	}
	require.Regexp(t, `behind +topic +shop.orders +the target does not have it`,
		says(exitFailed, "the target is behind", "import kafka verify"+signedIn))

	says(exitDone, "", "topic create shop.orders --queues 2 --server GUARDED --access-key root --secret-key-file SECRET")
	says(exitDone, "examined 1 topic with 2 partitions", "import kafka verify --full"+signedIn)
	says(exitDone, `"findings": []`, "import kafka verify -o json"+signedIn)
	says(exitDone, "", "message send -t shop.orders --body paid --server OPEN")
	var report mirrorcheck.Report
	back := says(exitFailed, "found 1 problem",
		"import kafka check BACK --from-user root --from-secret-file SECRET --from-tls-insecure -o json")
	require.NoError(t, json.Unmarshal([]byte(back), &report))
	require.Equal(t, []any{false, mirrorcheck.Problem, "shop.orders"}, []any{report.OK, report.Findings[0].Level, report.Findings[0].Name})

	says(exitFailed, "requires credentials", "import kafka check SIDES")
	says(exitFailed, "SASL_AUTHENTICATION_FAILED", "import kafka check SIDES --to-user nobody --to-secret-file SECRET")
	says(exitFailed, "may need --to-tls or --to-user", "import kafka check SIDES --to-tls")
	for text, flags := range map[string]string{
		"--from is needed": "", "--to-secret-file go together": "SIDES --to-user root",
		"--to-tls-key goes with --to-tls-cert": "SIDES --to-tls-key SECRET",
		"--topics or --topics-exclude":         "SIDES --topics (", "SCRAM-SHA-512": "SIDES --from-mechanism GSSAPI", "--timeout": "SIDES --timeout 0s",
	} {
		says(exitUsage, text, "import kafka verify "+flags)
	}
}
