package monitoring

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
)

// Prometheus' rate() sees a burst only in a series that had a sample before it.
func TestTheFirstBurstIsGrowthOfAnExistingSeries(t *testing.T) {
	for top, subject := range map[int]string{50: "G", 0: others} {
		b := openBroker(t, vfs.NewMem())
		defer b.Close()
		e := newExporter(b, Config{Top: top})
		requireCounters := func(want string) {
			b.Sampler.Count(t.Context())
			text := ask(e).Body.String()
			for _, name := range []string{"messages_out", "send_to_dlq_messages"} {
				require.Regexp(t, fmt.Sprintf(`\nrocketmq_%s_total\{.*consumer_group="%s".*\} %s\n`, name, regexp.QuoteMeta(subject), want), text)
			}
		}
		fill(t, b, "T", 1)
		fill(t, b, "Empty", 0)
		_, err := b.Commit(t.Context(), tester, &pulling.CommitRequest{Group: []byte("G"), Topic: []byte("T")})
		require.NoError(t, err)
		requireCounters("0")
		if top > 0 {
			require.Regexp(t, `\nrocketmq_messages_in_total\{.*topic="Empty"\} 0\n`, ask(e).Body.String())
		}
		require.NoError(t, b.SendBack(t.Context(), tester, &retries.Request{Group: "G", Position: consumeOne(t, b, "G", "T", "JAVA")}))
		requireCounters("1")
	}
}
