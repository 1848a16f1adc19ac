package client_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/message"
)

func withTrace(body string, size int) *client.Message {
	return &client.Message{Topic: "T", Body: []byte(body), Properties: map[string]string{"trace": strings.Repeat("x", size), "small": "1"}}
}

func TestLargePropertiesSurviveEachWayToAConsumer(t *testing.T) {
	srv := serverWith(t, 1)
	c, ctx := quiet(t, srv.Addr()), within(t)
	checked := make(chan int, 16)
	p := producer(t, c, client.CheckTransactions(func(_ context.Context, half *client.Delivery) client.Decision {
		checked <- len(half.Property("trace"))
		return client.Commit
	}))
	compressed := strings.Repeat("compressed ", 1000)
	want := map[string]int{"plain": 100_000, "": 40_000, compressed: 50_000, "delayed": 60_000, "nearly fits": 32_680, "member": 70_000, "neighbour": 1, "half": 80_000}
	for body, size := range want {
		m := withTrace(body, size)
		switch body {
		case "member":
			must(p.SendBatch(ctx, []*client.Message{m, withTrace("neighbour", 1)}))
		case "neighbour":
		case "half":
			_, err := p.SendInTransaction(ctx, m, func(context.Context, string) error { return client.ErrUndecided })
			require.ErrorIs(t, err, client.ErrUndecided)
		case "delayed", "nearly fits":
			m.Delay = time.Second
			fallthrough
		default:
			must(p.Send(ctx, m))
		}
	}
	srv.Advance(2 * time.Minute)
	require.Equal(t, want["half"], await(t, checked))

	failed := make(chan *client.Delivery, len(want))
	k := must(c.Consumer("g", func(_ context.Context, d *client.Delivery) error {
		failed <- d
		return client.DeadLetter(errors.New("no"))
	}, client.Subscribe("T", "*"), client.FromFirst()))
	defer k.Close()
	got := map[string]int{}
	for range want {
		d := await(t, failed)
		got[string(d.Body)] = len(d.Property("trace"))
		require.Equal(t, []string{"1", ""}, []string{d.Property("small"), d.Property("METAQ_OMITTED")})
	}
	require.Equal(t, want, got)

	require.Eventually(t, func() bool { return len(srv.Messages(message.DLQTopic("g"))) == len(want) }, time.Minute, 10*time.Millisecond)
	var sizes []int
	for _, letter := range srv.Messages(message.DLQTopic("g")) {
		sizes = append(sizes, len(letter.Properties["trace"]))
	}
	require.ElementsMatch(t, slices.Collect(maps.Values(want)), sizes)
}
