package console_test

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/internal/usecases/journey"
	"github.com/metaqio/metaq/metaqtest"
)

func TestJourneyThroughRetryAndDeath(t *testing.T) {
	progress := t.TempDir() + "/progress" // removed after the client has closed
	b := start(t, metaqtest.StoppedClock())
	b.act("topics-new", "name", "orders", "queues", "1")
	c, attempts := b.client(client.WithName("pod-7")), make(chan error, 2)
	attempts <- errors.New("first")
	attempts <- errors.New("second")
	close(attempts)
	b.consume(c, "billing", "orders", "", func(*client.Delivery) error { return <-attempts }, client.MaxAttempts(2))
	b.consume(c, "stuck", "orders", "", b.hang)
	b.consume(c, "caches", "orders", "", b.hang, client.Broadcast(), client.ProgressFile(progress))
	page := b.act("messages/send", "topic", "orders", "body", "x").address

	b.await(page, "Sent by the producer.*Stored in its queue.*billing.*Attempt 1 failed.*asked for a retry first Waits for its retry.*caches.*Broadcast.*stuck.*not acknowledged yet.*pod-7")
	b.server.Advance(time.Minute)
	b.await(page, "Queued for attempt 2.*Became a dead letter.*All retries failed.*pod-7\\S* second .*caches")
	letter := b.get("dead-letters/billing").links("messages/broker-a")[0]
	require.Regexp(t, "Journey.*Became a dead letter.*second.*Details", b.get(letter).text())
	b.act(letter + "/resend")
	b.await(page, "Acknowledged or skipped")

	for _, address := range []string{page, letter} {
		var j journey.Journey
		b.api(http.MethodGet, "/"+address+"/journey?limit=1", "", &j)
		var kinds []journey.Kind
		for _, s := range append(j.Steps, j.Groups[0].Steps...) {
			kinds = append(kinds, s.Kind)
		}
		require.Equal(t, []journey.Kind{journey.Sent, journey.Stored, journey.SentBack, journey.Retried, journey.Dead, journey.Resent, journey.Passed}, kinds)
		require.Equal(t, 2, j.GroupsOmitted)
		require.False(t, j.Incomplete)
	}
}

func TestJourneyOfAPoppedMessage(t *testing.T) {
	b := start(t, metaqtest.StoppedClock())
	page := b.act("messages/send", "topic", "orders", "body", "x").address
	r, err := b.client().Receiver("billing", client.Subscribe("orders", ""), client.FromFirst(), client.Invisible(10*time.Minute))
	require.NoError(t, err)
	_, err = r.Receive(t.Context(), 1)
	require.NoError(t, err)
	b.await(page, "Delivered, and not acknowledged yet")
	b.server.Advance(11 * time.Minute)
	again, err := r.Receive(t.Context(), 1)
	require.NoError(t, err)
	require.NoError(t, r.Ack(t.Context(), again...))
	b.await(page, "Queued for attempt 2.*Failed, or not acknowledged in time.*Acknowledged or skipped")
}

func TestJourneyHasWhatConsumersTrace(t *testing.T) {
	b := start(t)
	page := b.act("messages/send", "topic", "orders", "body", "x").address
	b.consume(b.client(client.WithTrace("")), "billing", "orders", "", func(*client.Delivery) error { return nil })
	b.await(page, "Given to a consumer.*The consumer reports success.*Acknowledged or skipped")
}
