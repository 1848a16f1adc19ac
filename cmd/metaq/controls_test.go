package main

import (
	"errors"
	"fmt"
	"html"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

// control is a command, a button or a figure of a group. For each kind of consumer it acts, or says that it cannot.
type control struct {
	name     string
	commands []string // that it covers
	caveats  caveats
	play     func(*cell)
}

// caveats has what a control says to the kinds of consumers on which it does not act.
type caveats map[*consumerKind]string

func ofKafka(text string) caveats { return caveats{kafkaKind: text, assigningKind: text} }

func (c caveats) and(text string, kinds ...*consumerKind) caveats {
	for _, kind := range kinds {
		c[kind] = text
	}
	return c
}

var (
	holdCaveats    = caveats{assigningKind: "assign partitions themselves, as Flink and Spark do, are not held"}
	limitCaveats   = ofKafka("do not act on Kafka's consumers, because a fetch names no group. The limit of their user does")
	breakerCaveats = ofKafka("does not trip by itself").and("does not trip by itself", orderedKind, broadcastKind)
	retryCaveats   = ofKafka("The retry limit does not act").and("The retry limit does not act", orderedKind, broadcastKind)
	resetCaveats   = caveats{assigningKind: "do not follow a reset", liteKind: "consumes lite topics, and has its offsets in those"}
	resendCaveats  = ofKafka("read no retry topic").and("read no retry topic", liteKind, broadcastKind)
)

var controls = []control{
	{"hold by command", []string{"breaker open", "breaker close"}, holdCaveats, holding(
		func(c *cell) string { return c.command("breaker open NAME") }, func(c *cell) { c.command("breaker close NAME") })},
	{"hold by button", nil, holdCaveats, holding(
		func(c *cell) string { return c.press("groups/NAME/hold", "") }, func(c *cell) { c.press("groups/NAME/resume", "") })},
	{"no consuming by command", []string{"group update"}, holdCaveats, holding(
		func(c *cell) string { return c.command("group update NAME --consume=false") }, func(c *cell) { c.command("group update NAME --consume") })},
	{"no consuming by button", nil, holdCaveats, holding(
		func(c *cell) string { return c.press("groups/NAME/edit", "consume=false") }, func(c *cell) { c.press("groups/NAME/edit", "consume=true") })},

	{"limit by command", []string{"limit set", "limit list", "limit remove", "group show"}, limitCaveats, limited(
		func(c *cell) string { return c.command("limit set group NAME --messages 1/h") })},
	{"limit by button", nil, limitCaveats, limited(
		func(c *cell) string { return c.press("limits/set?kind=group&subject=NAME", "limit.messages=1/h") })},
	{"automatic breaker", []string{"breaker show", "breaker history"}, breakerCaveats, tripBreaker},

	{"retry limit by command", []string{"dead-letter list"}, retryCaveats, limitRetries(func(c *cell) string { return c.command("group update NAME --retry-max 0") })},
	{"retry limit by button", nil, retryCaveats, limitRetries(func(c *cell) string { return c.press("groups/NAME/edit", "retries=0") })},
	{"resend by command", []string{"dead-letter resend"}, resendCaveats, resending(
		func(c *cell) string { return c.showing("dead-letter resend --group NAME --from earliest --yes")() })},
	{"resend by button", nil, resendCaveats, resending(pressResend)},

	{"reset by command", []string{"offset reset"}, resetCaveats, resetting(
		func(c *cell) string { return c.showing("offset reset --group NAME --topic NAME --to earliest --yes")() })},
	{"reset by button", nil, resetCaveats, resetting(func(c *cell) string { return c.press("groups/NAME/reset?topic=NAME&to=earliest", "") })},
	{"skip by command", []string{"offset skip"}, resetCaveats, skipBacklog},
	{"stuck handler and its button", nil, ofKafka("handled and not committed yet|cannot tell whether they are stuck|no commit has advanced").and("A handler that hangs may not show", broadcastKind), skipStuckMessage},
	{"offsets", []string{"offset show", "offset clone"}, caveats{liteKind: "has no offset in topic"}, copyOffsets},
	{"delete offsets", []string{"offset delete"}, caveats{}.and("subscribe", pushKind, orderedKind, broadcastKind, popKind, fifoKind, liteKind, grpcKind, kafkaKind), deleteOffsets},
	{"delete the group", []string{"group delete"}, caveats{}.and("1 connected member", pushKind, orderedKind, broadcastKind, popKind, fifoKind, liteKind, grpcKind, kafkaKind), deleteTheGroup},

	{"members", []string{"group members"}, caveats{}.and("never listed", httpKind, assigningKind), listMembers},
	{"state of a member", []string{"group running"}, caveats{kafkaKind: "answers no questions"}.and("nobody", httpKind, assigningKind), askMember},
	{"consume directly", []string{"message push"}, caveats{kafkaKind: "answers no questions", popKind: "has no handler"}.and("not online", httpKind, assigningKind).and("support", fifoKind, liteKind, grpcKind), consumeDirectly},
	{"rates", nil, nil, showRates},
	{"lag", []string{"group progress"}, caveats{broadcastKind: "counts as consumed once it is fetched"}, showLag},
	{"fate of a message", nil, ofKafka("uncommitted").and("broadcasting", broadcastKind), trackMessage},
}

// commandsWithoutConsumers name a group, and do the same whoever consumes for it.
var commandsWithoutConsumers = []string{
	"group create", "dead-letter dismiss", // the consumers take no part
	"message consume", "bench consume", "bench e2e", "export parquet", // the command is the consumer
	"access user add", "access why", "txn list", // rights, and groups of producers
}

// cellsAtOnce bounds the load. Cells mostly wait.
const cellsAtOnce = 30

func TestEachControlActsOrSaysThatItCannot(t *testing.T) {
	w := startControlsCluster(t)
	slots := make(chan struct{}, cellsAtOnce)
	var cells sync.WaitGroup
	withCaveat := 0
	for i, control := range controls {
		withCaveat += len(control.caveats)
		for k, kind := range consumerKinds {
			slots <- struct{}{}
			cells.Go(func() {
				defer func() { <-slots }()
				t.Run(control.name+"/"+kind.name, func(t *testing.T) {
					control.play(w.newCell(t, kind, fmt.Sprintf("cell.%02d-%d", i, k), control.caveats[kind]))
				})
			})
		}
	}
	cells.Wait()
	t.Logf("%d controls and %d kinds of consumers make %d cells, in %d of which the control says that it cannot act",
		len(controls), len(consumerKinds), len(controls)*len(consumerKinds), withCaveat)
}

func TestEachCommandForAGroupIsAControl(t *testing.T) {
	covered := slices.Clone(commandsWithoutConsumers)
	for _, control := range controls {
		covered = append(covered, control.commands...)
	}
	var missing []string
	walk(newRoot(nil, nil), func(cmd *cobra.Command) {
		path := strings.TrimPrefix(cmd.CommandPath(), "metaq ")
		if (strings.Contains(cmd.Use, " GROUP") || cmd.Flags().Lookup("group") != nil) && !cmd.Hidden && !slices.Contains(covered, path) {
			missing = append(missing, path)
		}
	})
	require.Empty(t, missing, "add a control, or say that the command does not depend on the consumers")
}

// awaitHold waits until a Kafka member has had its next heartbeat.
func (c *cell) awaitHold() {
	c.until(func() error {
		if c.assigned.Load() {
			return errors.New("the member has its partition")
		}
		return nil
	})
}

func holding(hold func(*cell) string, resume func(*cell)) func(*cell) {
	return func(c *cell) {
		c.start()
		said := hold(c)
		c.awaitHold()
		c.send("later")
		if c.caveat != "" {
			c.saysCaveat(said, c.groupPage(), c.command("group progress NAME"))
			c.awaitHandled(1, "later")
			return
		}
		require.Zero(c, c.handledSoon("later"))
		require.Regexp(c, "Delivery held|Consuming is switched off", c.groupPage())
		require.Regexp(c, "is held|is switched off", c.command("group progress NAME"))
		resume(c)
		c.awaitHandled(1, "later")
	}
}

func limited(set func(*cell) string) func(*cell) {
	return func(c *cell) {
		c.start()
		bodies := numberedBodies("more", 5)
		if c.saysCaveat(set(c), c.command("group show NAME"), c.groupPage()) {
			c.untilShown(regexp.QuoteMeta(c.caveat), c.showing("limit list group NAME"))
			c.send(bodies...)
		} else {
			c.send(bodies...)
			require.Less(c, c.handledSoon(bodies...), 3)
			c.command("limit remove group NAME")
		}
		c.awaitHandled(1, bodies...)
	}
}

func tripBreaker(c *cell) {
	c.start()
	if c.saysCaveat(c.command("group update NAME --attribute breaker.mode=hold"), c.command("breaker show NAME"), c.groupPage()) {
		return
	}
	c.command("group update NAME --retry-max 0")
	c.send(numberedBodies("bad", 150)...)
	c.untilShown("tripped", c.showing("breaker history NAME"))
	require.Regexp(c, "open|probing", c.command("breaker show NAME"))
	require.Contains(c, c.groupPage(), "Delivery held")
}

func (c *cell) awaitDeadLetter() {
	c.Helper()
	c.untilShown("NAME-bad", c.showing("dead-letter list --group NAME --output json"))
}

func limitRetries(set func(*cell) string) func(*cell) {
	return func(c *cell) {
		c.start()
		if c.saysCaveat(set(c), c.command("group show NAME"), c.groupPage()) {
			return
		}
		c.send("bad")
		c.awaitDeadLetter()
		require.Equal(c, 1, c.count("bad"))
	}
}

func resending(resend func(*cell) string) func(*cell) {
	return func(c *cell) {
		c.command("group update NAME --retry-max 0")
		makesNoLetters := slices.Contains([]*consumerKind{broadcastKind, kafkaKind, assigningKind}, c.kind)
		if makesNoLetters { // so the letter is from the group's earlier consumer
			stop := c.consume(pushKind)
			c.send("bad")
			c.awaitDeadLetter()
			c.awaitLag(0)
			c.forgive()
			stop()
			c.start()
		} else {
			c.start()
			c.send("bad")
			c.awaitDeadLetter()
			c.forgive()
		}
		before := c.count("bad")
		if !c.saysCaveat(resend(c)) {
			c.awaitHandled(before+1, "bad")
		}
	}
}

// pressResend also returns the page after the job's end, because the confirmation waits only briefly for the job.
func pressResend(c *cell) string {
	said := c.press("dead-letters/NAME/resend", "")
	var page string
	c.until(func() error {
		if page = c.page("dead-letters/NAME"); strings.Contains(page, "Stop sending") {
			return errors.New("the job is running")
		}
		return nil
	})
	return said + page
}

func resetting(reset func(*cell) string) func(*cell) {
	return func(c *cell) {
		c.start()
		said := reset(c)
		if c.caveat != "" {
			c.saysCaveat(said)
			require.Equal(c, 1, c.handledSoon("first"))
			if c.kind != liteKind {
				return
			}
			c.command("offset reset --group NAME --topic " + liteQueue + " --to earliest --yes")
		}
		c.awaitHandled(2, "first")
	}
}

func skipBacklog(c *cell) {
	c.start()
	c.command("breaker open NAME")
	c.awaitHold()
	c.send("skipped")
	said := c.showing("offset skip --group NAME --topic NAME --yes")()
	if c.caveat != "" {
		c.saysCaveat(said)
		return
	}
	require.Contains(c, said, "skip 1 message")
	c.command("breaker close NAME")
	c.send("later")
	c.awaitHandled(1, "later")
	require.Zero(c, c.count("skipped"))
}

var skipButton = regexp.MustCompile(`href="/console/(groups/[^/]*/skip\?[^"]*)"`)

func skipStuckMessage(c *cell) {
	c.start()
	c.send("stuck")
	c.awaitHandled(1, "stuck")
	if c.caveat != "" {
		page := c.untilShown(c.caveat, c.groupPage)
		require.NotRegexp(c, "fetch nothing|slow, not stuck|Skip message", page)
		return
	}
	c.untilShown("Messages that hang", c.groupPage)
	if button := skipButton.FindStringSubmatch(c.source("groups/NAME")); button != nil { // a popped message comes back by itself
		c.press(html.UnescapeString(button[1]), "")
		c.awaitLag(0)
	}
}

func copyOffsets(c *cell) {
	c.start()
	said := c.showing("offset show --group NAME --topic NAME")() + c.showing("offset clone --from NAME --group NAME-copy --topic NAME --yes")()
	if !c.saysCaveat(said) {
		require.Regexp(c, messageShard+` +0 +0 +1 `, said)
		require.Regexp(c, messageShard+` +0 +0 +1 `, c.command("offset show --group NAME-copy --topic NAME"))
	} else {
		require.Regexp(c, messageShard+` +0 +0 +1 `, c.command("offset show --group NAME --topic "+liteQueue))
	}
}

func deleteOffsets(c *cell) {
	c.receivesOnce = true // each receive over HTTP rightly gives a group without offsets new ones
	c.start()
	said, done := c.try("offset delete --group NAME --topic NAME --yes")
	require.Equal(c, !c.saysCaveat(said), done, said)
	require.Equal(c, done, !slices.ContainsFunc(c.group().Queues, hasOffset))
}

func deleteTheGroup(c *cell) {
	c.start()
	said := c.command("group delete NAME --yes")
	c.saysCaveat(said)
	require.Contains(c, said, "deleted")
}

// member is the client ID of the cell's consumer, or one that nobody has.
func (c *cell) member() string {
	if members := c.group().Clients; len(members) > 0 {
		return members[0].ID
	}
	return "nobody"
}

func listMembers(c *cell) {
	c.start()
	said := c.command("group members NAME")
	if !c.saysCaveat(said, c.groupPage()) {
		require.Contains(c, said, c.member())
		require.Contains(c, c.groupPage(), c.member())
	}
	if c.kind == kafkaKind {
		require.NotContains(c, said, "CONSUME_FROM", "the server does not know where a Kafka consumer begins")
	}
}

func askMember(c *cell) {
	c.start()
	said, done := c.try("group running NAME")
	require.Equal(c, !c.saysCaveat(said), done, said)
	page := c.page("clients/consumer?group=NAME&id=" + c.member())
	switch {
	case done:
		require.Contains(c, said, c.member())
		require.Contains(c, page, "Properties")
		require.NotContains(c, page, "has no queues")
	case c.kind == kafkaKind:
		require.Regexp(c, c.fill("NAME 0 .*does not report its state"), page)
	}
}

func consumeDirectly(c *cell) {
	c.start()
	m := c.find("first")
	said, done := c.try(fmt.Sprintf("message push %s --group NAME --client %s", m.OffsetID, c.member()))
	require.Equal(c, !c.saysCaveat(said), done, said)
	page := c.press(fmt.Sprintf("messages/%s/%d/consume", m.Shard, m.Position), "group=NAME")
	require.Equal(c, done, strings.Contains(page, "CR_SUCCESS"), page)
	if done {
		require.Equal(c, 3, c.count("first"))
	}
}

func showRates(c *cell) {
	const someRate = ` (0\.\d*[1-9]|[1-9])[\d.,]*/s`
	c.start()
	// A rate is that of the last sample, so the load must not wait for a slow page.
	done := make(chan struct{})
	var load sync.WaitGroup
	defer load.Wait()
	defer close(done)
	load.Go(func() {
		for sent := 0; ; sent++ {
			select {
			case <-done:
				return
			case <-time.After(200 * time.Millisecond):
				c.send(fmt.Sprint("more", sent))
			}
		}
	})
	underLoad := func(path string) func() string { return func() string { return c.page(path) } }
	c.untilShown("Messages out"+someRate, underLoad("topics/NAME"))
	c.untilShown("(Messages out|1-minute mean)"+someRate, underLoad("groups/NAME"))
	if c.kind == broadcastKind {
		require.NotContains(c, c.groupPage(), "Acknowledged")
	} else {
		c.untilShown("(Acknowledged|1-minute mean)"+someRate, underLoad("groups/NAME"))
	}
	c.until(func() error {
		if c.group().Rate == 0 {
			return errors.New("the API gives the group no rate")
		}
		return nil
	})
}

func showLag(c *cell) {
	c.start()
	c.send("stuck")
	c.awaitHandled(1, "stuck")
	if c.saysCaveat(c.command("group progress NAME"), c.groupPage()) {
		return
	}
	c.awaitLag(1)
	progress := c.command("group progress NAME")
	switch c.kind {
	case kafkaKind:
		require.Regexp(c, ` 1 +0 +- .* 0 +`+c.member()+`\n`, progress, "lag, lost, in flight; partition and member")
		require.Regexp(c, c.fill("NAME 0 "+messageShard+" / 0 "+c.member()), c.groupPage())
	case assigningKind:
		require.Regexp(c, ` 1 +0 +- .* 0 +-\n`, progress, "lag, lost, in flight; partition and member")
	default:
		require.Regexp(c, `total +1 +0 +1 `, progress, "lag, lost, in flight")
	}
}

func trackMessage(c *cell) {
	c.start()
	c.send("stuck")
	c.awaitHandled(1, "stuck")
	stuck := c.find("stuck")
	said, journey := c.command("message track "+stuck.OffsetID), c.page(fmt.Sprintf("messages/%s/%d", stuck.Shard, stuck.Position))
	require.NotRegexp(c, "Not delivered yet|No consumer", journey)
	if !c.saysCaveat(said) {
		require.Regexp(c, c.fill("NAME +pulled"), said)
		require.Contains(c, journey, "Delivered, and not acknowledged yet")
		require.Regexp(c, c.fill("NAME +consumed"), c.command("message track "+c.find("first").OffsetID))
	}
}
