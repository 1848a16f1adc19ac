package main

import (
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestConsumeAsAGroup(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 1")
	l.ok("group create mailer --retry-max 1")
	for _, body := range []string{"good", "bad", "last"} {
		l.ok("message send -t orders --tag paid -k order-7 -b " + body)
	}
	require.Equal(t, "good\nbad\n", l.ok("message consume -t orders -g billing --count 2 --raw"))
	require.Contains(t, l.ok("message consume -t orders -g billing --idle 100ms --output json"), `"body":"last"`)
	require.Empty(t, l.ok("message consume -t orders -g billing --idle 1ms"))
	fails(t, "executable file not found", "", "message consume -t orders -g mailer -- no-such-program")
	fails(t, "write -- before the program", "", "message consume orders -g mailer")

	if _, err := exec.LookPath("sh"); err != nil {
		return
	}
	code, stdout, stderr := metaq("message", "consume", "-s", l.server, "-t", "orders", "-g", "mailer", "--count", "4", "--retry-after", "0s", "--",
		"sh", "-c", `body=$(cat); echo "[$body $METAQ_MESSAGE_ATTEMPT $METAQ_MESSAGE_TAG $METAQ_MESSAGE_KEYS]"; test "$body" != bad`)
	require.Equal(t, exitDone, code, stderr)
	for _, line := range []string{"[good 1 paid order-7]", "[bad 1 paid order-7]", "[bad 2 paid order-7]", "[last 1 paid order-7]"} {
		require.Contains(t, stdout, line)
	}
	require.Contains(t, stderr, "attempt 2 of message")
	require.Eventually(t, func() bool { return strings.Contains(l.ok("dead-letter list -g mailer"), "bad") }, time.Minute, 50*time.Millisecond)
}

func TestAGroupThatOnlyCommandsUseHoldsNothing(t *testing.T) {
	l := startLive(t)
	l.ok("topic create orders --queues 1")
	l.ok("group create billing")
	for _, body := range []string{"first", "second", "third"} {
		l.ok("message send -t orders -b " + body)
	}
	for _, group := range []string{"billing", "look"} {
		l.ok("message consume -t orders --count 1 -g " + group)
	}
	holders := l.ok("topic holders")
	require.Regexp(t, `orders +group +billing +2 `, holders)
	require.NotContains(t, holders, "look")
}

func TestAProgramSaysWhenAndWhy(t *testing.T) {
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip(err)
	}
	l := startLive(t)
	l.ok("group create mailer --retry-max 1")
	l.ok("message send -t orders -b x")
	code, _, stderr := metaq("message", "consume", "-s", l.server, "-t", "orders", "-g", "mailer", "--count", "2", "--retry-after", "1d", "--",
		"sh", "-c", `printf 'Traceback\nKeyError: mail %s\nretry-after: 10ms\n' "$METAQ_MESSAGE_ATTEMPT" >&2; exit 3`)
	require.Equal(t, exitDone, code, stderr)
	require.Eventually(t, func() bool {
		return strings.Contains(l.ok("dead-letter list -g mailer --error-kind KeyError"), "KeyError: mail 2")
	}, time.Minute, 50*time.Millisecond)
	require.NotContains(t, l.ok("dead-letter list -g mailer --error-kind Other"), "KeyError")

	exit := errors.New("exit status 1")
	for line, valid := range map[string]bool{"retry-at: " + time.Now().Add(time.Hour).Format(time.RFC3339): true, "retry-at: noon": false, "retry-after: 90d": false} {
		text, after, err := readFailure(line+"\r\n", exit, time.Second)
		require.Equal(t, []any{exit.Error(), valid, valid}, []any{text, err == nil, after > time.Minute}, line)
	}
}

func TestHelp(t *testing.T) {
	for topic, want := range map[string]string{
		"retention-time": "fileReservedTime", "fileReservedTime": "metaq cluster config retention-time=VALUE", "dedup": "metaq topic update NAME --attribute dedup=VALUE",
		"limit.bytes": "an attribute of a group", "settings": "max-message-bytes", "attributes": "push.prefetch", "message send": "--order-key", "cluster": "move-leader",
	} {
		require.Contains(t, succeeds(t, "", "help "+topic), want)
	}
	fails(t, "did you mean retention-time", "", "help retention-tim")
	require.NotContains(t, succeeds(t, "", "--help"), "Additional Commands", "each command belongs to a task")
	require.NotContains(t, succeeds(t, "", "help settings"), "](")
	walk(newRoot(nil, nil), func(c *cobra.Command) { require.NotContains(t, c.Long+c.UsageString(), "](", c.CommandPath()) })
}

func TestTheReferenceToALargeBodyIsNotTakenForTheBody(t *testing.T) {
	l := startLive(t)
	l.ok("message send -t scans -b reference --property METAQ_BODY=5000000")
	fails(t, "has a large body", "", "message consume -t scans -g archive --count 1 --retry-after 0s -s "+l.server)
	fails(t, "has a large body", "", "message consume -t scans -g archive --count 1 -s "+l.server) // it was not acknowledged
	for _, line := range []string{"message get -t scans --raw", "message tail -t scans --from earliest --count 1 --raw"} {
		l.says(exitDone, "only the reference", line)
	}
}
