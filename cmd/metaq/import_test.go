package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/tools/importer"
)

// The source is another MetaQ, which speaks the same protocol. A switch needs Apache's broker: see test/cluster.
func TestImportChecksFollowsVerifiesAndAbandons(t *testing.T) {
	old, l := startLive(t), startLive(t)
	old.ok("topic create orders --queues 2")
	old.ok("topic create spam --queues 1")
	old.ok("group create billing")
	old.typing(numberedLines(100), "message send --topic orders --lines -")
	from := " --from " + old.server

	l.says(exitUsage, "--from is needed", "import rocketmq check")
	l.says(exitUsage, "go together", "import rocketmq check --from-access-key root"+from)
	l.says(exitUsage, "give one of them", "import rocketmq check --from-tls-insecure --from-tls-ca ca.pem"+from)
	l.says(exitUsage, "--broker is needed", "import rocketmq switch")
	l.says(exitFailed, "import rocketmq follow", "import rocketmq verify"+from)

	l.says(exitFailed, "no broker has the topic spma", "import rocketmq follow --until-caught-up --without spma"+from)

	var plan importer.Plan
	l.json("import rocketmq check --without spam"+from, &plan)
	require.Len(t, plan.Brokers, 1)
	require.EqualValues(t, 100, plan.Brokers[0].Messages)
	require.Contains(t, plan.Notes, "topic spam stays behind, and its clients fail from the switch on")
	require.JSONEq(t, "[]", l.ok("import rocketmq status -o json"))

	l.says(exitDone, "the copy has caught up", "import rocketmq follow --until-caught-up --without spam"+from)
	l.says(exitDone, "no difference in 100 messages", "import rocketmq verify")
	old.typing(numberedLines(5), "message send --topic orders --lines -")
	old.ok("topic create %DLQ%billing --queues 1")
	l.says(exitDone, "5 still to be copied", "import rocketmq verify")
	l.says(exitDone, "the copy has caught up", "import rocketmq follow --until-caught-up")
	l.says(exitDone, "no difference in 105 messages", "import rocketmq verify")
	require.NotContains(t, l.ok("definitions export"), "spam")

	require.Contains(t, l.says(exitDone, "nothing was changed", "import rocketmq switch --broker broker-a --ordered orders --dry-run"), "route poll: orders.")
	l.says(exitFailed, "has no topic order", "import rocketmq switch --broker broker-a --ordered order --yes")
	l.says(exitFailed, "switch it to the end first", "import rocketmq finish --yes")
	var imports []importing.Import
	l.json("import rocketmq status", &imports)
	require.Equal(t, importing.Following, imports[0].Phase)

	l.says(exitDone, "is abandoned", "import rocketmq abandon --yes")
	require.JSONEq(t, "[]", l.ok("import rocketmq status -o json"))
	require.NotContains(t, l.ok("definitions export"), "orders")

	l.ok("message send --topic own --body mine")
	l.says(exitFailed, "the import cannot go on", "import rocketmq follow --until-caught-up"+from)
}
