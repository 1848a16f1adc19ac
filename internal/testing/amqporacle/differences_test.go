package amqporacle

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A difference is a kind of answer in which MetaQ departs from RabbitMQ on purpose. It ends the comparison of its sequence.
type difference struct {
	row     string         // the first cell of its row in the manual
	pattern *regexp.Regexp // matches the text of [diff]; nil if the generators avoid the difference
}

var differences = []difference{
	{row: "Competing consumers"},
	{row: "Dead letters"},
	{row: "A length, or a time to live of 0"},
	{row: "Quorum queues"},
	{row: "A `global` prefetch"},
	{row: "Reply texts"},
	{row: "A transaction whose queue is deleted"},
	{"Headers exchanges", pattern(`(queue|exchange).bind .*size:(""|\[).*(\n- .*)*\n\+ .. channel.close Code=406 `)},
	{"Quorum queues", pattern(`^quorum .. queue.declare Queue="q0" (NoWait )?Arg.*quorum.*\n- .. channel.close Code=406 Text="PRECONDITION_FAILED" `)},
	{"Quorum queues", pattern(`^quorum .. queue.delete .* If.*\n- .. connection.close Code=540 `)},
	{"Quorum queues", pattern(`^quorum .. queue.declare .*x-max-priority.*quorum.*(\n- .*)*\n\+ .. channel.close .*inequivalent arg 'x-max-priority'`)},
	{"An unknown `x-queue-type`", pattern(`queue.declare .*x-queue-type:"other".*` + codes("541", "406"))},
	{"`x-delivery-limit`, `x-queue-mode`", pattern(`^declarations .. queue.declare .*(x-delivery-limit|x-queue-mode)|inequivalent arg 'x-(delivery-limit|queue-mode)'`)},
	{"`alternate-exchange`", pattern(`exchange.declare .*\n- .*inequivalent arg 'alternate-exchange'.*(\n\+ .. exchange.declare-ok)?$`)},
	{"A method with two faults", pattern(`basic.publish .*(user-id="(other)?"|expiration="(|-1|1.5|soon|9+)"|CC:").*` + codes("40[34]", "406"))},
	{"A method with two faults", pattern(`bind .*x-match:("some"|I1).*` + codes("40[45]", "406"))},
	{"A method with two faults", pattern(`basic.consume .*x-priority:"high".*` + codes("40[45]", "406"))},
	{"A method with two faults", pattern(`basic.consume .*` + codes("530", "40[45]"))},
	{"A method with two faults", pattern(`exchange.declare .*alternate-exchange:I1.*` + codes("406", "406"))},
	{"A method with two faults", pattern(`exchange.declare( Type="(Direct|other)".*| [^ET].*)?` + codes("406", "403"))}, // no name, and no known type
	{"A method with two faults", pattern(`queue.declare .*` + codes("405", "406"))},
}

var pattern = regexp.MustCompile

// codes matches a close with one code by RabbitMQ, and one with another by MetaQ.
func codes(rabbitMQ, metaQ string) string {
	return `\n- .. \w+.close Code=` + rabbitMQ + ` .*(\n- queues.*)?\n\+ .. channel.close Code=` + metaQ + ` `
}

func knownDifference(text string) *difference {
	for i, d := range differences {
		if d.pattern != nil && d.pattern.MatchString(text) {
			return &differences[i]
		}
	}
	return nil
}

func TestTheManualListsTheDifferences(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/amqp.md")
	require.NoError(t, err)
	_, table, found := strings.Cut(string(page), "## Differences from RabbitMQ 4.2\n")
	require.True(t, found)
	for _, d := range differences {
		require.Contains(t, table, "\n| "+d.row+" | ")
	}
}
