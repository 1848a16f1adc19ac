package stomp_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/stomp/frame"
)

func TestAMisspeltFrameLeavesTheConnectionOpen(t *testing.T) {
	r := newRig(t, 1, nil)
	c, long := r.dial(t), strings.Repeat("x", 256)
	c.call(frame.Begin, "transaction", "t")
	c.send("/queue/q", "a", "transaction", "t")
	for _, row := range []struct{ frame, title, detail string }{
		{"DANCE", "Bad command", "DANCE"},
		{"CONNECT", "Bad command", "CONNECT"},
		{"SEND", "Missing destination", "SEND"},
		{"SEND destination:/elsewhere/q", "Unknown destination", "/topic/"},
		{"SEND destination:/queue/", "Invalid destination", "/queue/"},
		{"SEND destination:/topic/a/b", "Invalid destination", "%2F"},
		{"SEND destination:/exchange//key", "Invalid destination", "/exchange//key"},
		{"SEND destination:/queue/" + long, "Invalid destination", "255"},
		{"SEND destination:/temp-queue/t", "Invalid destination", "reply-to"},
		{"SEND destination:q message-id:1", "Invalid header", "amqp-message-id"},
		{"SEND destination:q priority:256", "Invalid header", "255"},
		{"SEND destination:q timestamp:noon", "Invalid header", "integer"},
		{"SEND destination:q type:" + long, "Invalid header", "255"},
		{"SEND destination:q " + long + ":1", "Invalid header", "255"},
		{"SEND destination:q x-max-length:many", "Invalid header", "integer"},
		{"SEND destination:q transaction:other", "Bad transaction", "other"},
		{"SUBSCRIBE destination:q ack:never", "Invalid header", "client-individual"},
		{"SUBSCRIBE destination:q prefetch-count:-1", "Invalid header", "65535"},
		{"SUBSCRIBE destination:q id:/temp-queue/t", "Invalid id", "/temp-queue/"},
		{"SUBSCRIBE destination:q id:" + strings.Repeat(long, 5), "Invalid id", "1024"},
		{"SUBSCRIBE destination:/topic/t durable:true", "Missing Header", "'id'"},
		{"SUBSCRIBE destination:/topic/t x-queue-name:", "Invalid header", "x-queue-name"},
		{"UNSUBSCRIBE", "Missing destination or id", "'id'"},
		{"UNSUBSCRIBE id:9", "No subscription found", "9"},
		{"ACK message-id:1", "Missing header", `"id"`},
		{"BEGIN", "Missing transaction", "BEGIN"},
		{"BEGIN transaction:t", "Bad transaction", "already"},
		{"COMMIT transaction:other", "Bad transaction", "other"},
		{"SEND transaction:t", "Missing destination", "SEND"},
		{"COMMIT transaction:t", "Bad transaction", "aborted"},
	} {
		c.write(strings.ReplaceAll(row.frame, " ", "\n") + "\nreceipt:r\n\n\x00")
		require.Equal(t, "r", c.refused(c.nextError(), row.title, row.detail)["receipt-id"], row.frame)
	}
	require.Equal(t, -1, r.ready(t, "q"))
	c.send("/queue/q", "a")
}

func TestOtherErrorsEndTheConnectionAndLoseNothing(t *testing.T) {
	r := newRig(t, 1, map[string]string{"max-message-bytes": "128KiB"})
	r.dial(t).send("/queue/q", "kept")
	large := strings.Repeat("x", 128<<10)
	for _, row := range []struct{ frames, title, detail string }{
		{"SEND\nno colon\n\n\x00", "Bad frame", "no colon"},
		{"SEND\ndestination:q\ncontent-length:1\n\nab\x00", "Bad frame", "content-length"},
		{"SEND\ndestination:q\ncontent-length:131073\n\n", "Bad frame", "max-message-bytes"},
		{"SEND\ndestination:q\n\n" + large + large, "Bad frame", "max-message-bytes"},
		{"SEND\nlong:" + large, "Bad frame", "65536"},
		{"SEND\ndestination:/exchange/missing\n\n\x00", "not_found", "no exchange 'missing'"},
		{"SEND\ndestination:q\nuser-id:root\n\n\x00", "precondition_failed", "user_id"},
		{"SEND\ndestination:q\nexpiration:soon\n\n\x00", "precondition_failed", "invalid expiration"},
		{"SEND\ndestination:q\nx-message-ttl:5\n\n\x00", "precondition_failed", "inequivalent arg 'x-message-ttl'"},
		{"SEND\ndestination:amq.own\n\n\x00", "access_refused", "reserved prefix"},
		{"SUBSCRIBE\ndestination:/amq/queue/missing\n\n\x00", "not_found", "no queue 'missing'"},
		{"SUBSCRIBE\ndestination:/exchange/missing\n\n\x00", "not_found", "no exchange 'missing'"},
		{"SUBSCRIBE\ndestination:other\nid:/queue/q\n\n\x00", "Duplicated subscription identifier", "/queue/q"},
		{"BEGIN\ntransaction:t\n\n\x00" + strings.Repeat("SEND\ndestination:q\ntransaction:t\n\n"+large+"\x00", 8), "precondition_failed", "8 times max-message-bytes"},
	} {
		t.Run(row.detail, func(t *testing.T) {
			c := r.dial(t)
			c.subscribe("/queue/q", "ack", "client")
			f, err := c.Next(frame.Message)
			require.NoError(t, err)
			require.Equal(t, "kept", string(f.Body))
			c.write(row.frames)
			c.refused(c.nextError(), row.title, row.detail)
		})
	}
}

func TestARefusedBeginningEndsTheConnection(t *testing.T) {
	r := newRig(t, 1, nil)
	for _, row := range []struct{ frames, title, detail string }{
		{"SEND\ndestination:q\n\n\x00CONNECT\n\n\x00", "Illegal command", "CONNECT"},
		{"CONNECT\naccept-version:2.0\n\n\x00", "Version mismatch", "1.0,1.1,1.2"},
		{"CONNECT\nheart-beat:often\n\n\x00", "Bad CONNECT", "heart-beat"},
		{"CONNECT\nhost:" + strings.Repeat("x", 256) + "\n\n\x00", "Bad CONNECT", "255"},
	} {
		t.Run(row.detail, func(t *testing.T) {
			t.Parallel()
			c := r.open(t, 0)
			c.write(row.frames)
			c.refused(c.nextError(), row.title, row.detail)
			c.requireClosed()
		})
	}
}

func TestHeartBeats(t *testing.T) {
	r := newRig(t, 1, nil)
	silent, beating, quiet := r.open(t, 0), r.open(t, 0), r.dial(t)
	connected, err := silent.Connect("heart-beat", "10,0")
	require.NoError(t, err)
	require.Equal(t, "0,1000", headersOf(connected)["heart-beat"])
	silent.send("/queue/q", "a")
	silent.subscribe("/queue/q", "ack", "client")
	silent.expect("a")

	beating.connect("heart-beat", "1000,1000")
	for began := time.Now(); time.Since(began) < 4*time.Second; { // it answers each heart-beat
		var b [1]byte
		_, err := io.ReadFull(beating, b[:])
		require.NoError(t, err)
		require.Equal(t, "\n", string(b[:]))
		beating.write("\r\n")
	}
	silent.requireClosed()
	beating.subscribe("/queue/q")
	beating.expect("a'")
	quiet.call(frame.Disconnect)
}

func TestAClientThatStallsLosesItsMemoryToOthers(t *testing.T) {
	for name, frames := range map[string]string{
		"in a frame":       "SEND\ndestination:q\nreceipt:1\n\n\x00SEND\ndestination:q\n\n%s",
		"in a transaction": "BEGIN\ntransaction:t\n\n\x00SEND\ndestination:q\ntransaction:t\nreceipt:1\n\n%s\x00",
	} {
		t.Run(name, func(t *testing.T) {
			r, large := newRig(t, 1, map[string]string{"request-memory-bytes": "4MiB"}), strings.Repeat("x", 1<<20)
			stalled, other := r.dial(t), r.dial(t)
			stalled.write(fmt.Sprintf(frames, large))
			_, err := stalled.Next(frame.Receipt)
			require.NoError(t, err)
			ended := make(chan error, 1)
			go func() { ended <- stalled.nextError() }()
			for len(ended) == 0 { // a send may overtake the stalled frame
				other.send("/queue/q", large)
			}
			require.ErrorIs(t, <-ended, io.EOF)
		})
	}
}

func TestKeys(t *testing.T) {
	const user, secret = "root", "the secret of the user"
	r := newRig(t, 1, map[string]string{"require-authentication": "true", "initial-user": fmt.Sprintf(`{"username":%q,"password":%q}`, user, secret)})
	c := r.dialWhenReady(t, "login", user, "passcode", secret)
	c.subscribe("/topic/news")
	c.send("/topic/news", "a", "user-id", user)
	c.expect("a")
	for _, headers := range [][]string{nil, {"login", "guest", "passcode", "guest"}, {"login", user, "passcode", "wrong"}, {"login", user}} {
		c := r.open(t, 0)
		_, err := c.Connect(headers...)
		c.refused(err, "Bad CONNECT", "Access refused")
	}
}
