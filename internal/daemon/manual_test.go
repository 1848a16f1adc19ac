package daemon

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/testing/doctest"
)

func TestManualNamesSettingsAndDefaults(t *testing.T) {
	hyphenated := regexp.MustCompile(`^[a-z]+(-[a-z]+)+$`)
	withDefault := regexp.MustCompile("`([a-z-]+)`\\s\\(default\\s`([^`]*)`\\)")
	otherWords := []string{
		"audit-reads", "audit-routine", "routing-keys", "unique-key", "partly-stored", "not-yet", "old-ns", "broker-a", "broker-b", "broker-c", "metaq-nameserver", "aws-chunked", "dead-letter-states", "resend-progress",
		"import-stalled", "backup-age", "removal-stalled", "resize-stalled", "archive-behind", "archive-failing", "zone-a", "zone-b", "zone-c",
		"metaq-core", "metaq-classic", "metaq-grpc", "metaq-junit", "metaq-xa", "metaq-spring-boot-starter", "spring-boot-starter-jdbc",
		"spring-boot-starter-amqp", "spring-boot-starter-rabbitmq",
		"spring-boot-starter-data-redis", "zstd-jni", "create-tables", "report-failures", "java-async", "kafka-async", "kafka-flush",
		"cooperative-sticky", "kafka-clients", "metaq-bom", "metaq-authority", "data-sources", "max-attempts", "archive-marks", "kafka-idle-groups", "schema-registry",
		"kafka-transactions", "kafka-transaction-offsets", "awaiting-consent", "binding-stopped", "binding-lag-age", "binding-retention", "binding-dead-letters",
		"heart-beat", "reply-to", "content-type", "content-encoding", "correlation-id", "user-id", "app-id", "amqp-message-id", "client-individual",
		"prefetch-count", "auto-delete", "receipt-id", // STOMP's
		"drop-head", "reject-publish", "reject-publish-dlx", "message-id", "alternate-exchange", "all-with-x", "any-with-x", "client-local",
		"delivery-limit", "message-ttl", "max-length", "max-length-bytes", "dead-letter-exchange", "dead-letter-routing-key", "spring-boot-starter-jms",
	}
	ci, err := os.ReadFile("../../.ci/run")
	require.NoError(t, err)
	for _, stage := range regexp.MustCompile(`(?m)^stage_([a-z-]+)\(\)`).FindAllSubmatch(ci, -1) {
		otherWords = append(otherWords, string(stage[1]))
	}
	for _, page := range doctest.Pages(t) {
		for _, word := range page.Spans() {
			isForeign := strings.HasPrefix(word, "rocketmq-") || strings.HasPrefix(word, "x-") // AMQP's arguments begin with x-
			if hyphenated.MatchString(word) && !isForeign && !slices.Contains(otherWords, word) {
				require.NotNil(t, byName[word], "%s: %s is no setting; correct it, or add it to otherWords", page.Path, word)
			}
		}
		for _, m := range withDefault.FindAllStringSubmatch(page.Text, -1) {
			row, _ := Lookup(m[1])
			require.Equal(t, row.Default, m[2], "%s: default of %s", page.Path, m[1])
		}
	}
}

func TestManualConfigurationsLoad(t *testing.T) {
	files := []string{"../../deploy/package/metaq.yaml"}
	for _, page := range doctest.Pages(t) {
		for language, name := range map[string]string{"yaml": "metaq.yaml", "properties": "broker.conf"} {
			for _, block := range page.Blocks(language + " " + name) {
				file := filepath.Join(t.TempDir(), name)
				require.NoError(t, os.WriteFile(file, []byte(block), 0o600))
				files = append(files, file)
			}
		}
	}
	require.Greater(t, len(files), 1)
	for _, file := range files {
		_, _, err := Load(Sources{Files: []string{file}})
		require.NoError(t, err)
	}
	compose, err := os.ReadFile("../../deploy/compose/one-node.yaml")
	require.NoError(t, err)
	var environ []string
	for _, m := range regexp.MustCompile(`(METAQ_\w+): "?([^\s"]+)`).FindAllStringSubmatch(string(compose), -1) {
		environ = append(environ, m[1]+"="+m[2])
	}
	require.NotEmpty(t, environ)
	_, report, err := Load(Sources{Environ: environ})
	require.NoError(t, err)
	require.Empty(t, report.Notes, "every variable is a setting")
}
