package client_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
	"github.com/metaqio/metaq/metaqtest"
)

// noise cannot be compressed.
func noise(n int) []byte {
	b := make([]byte, n)
	rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, n))).Read(b)
	return b
}

func TestLargeBodiesNeedTheOption(t *testing.T) {
	srv := metaqtest.Start(t)
	p := producer(t, connect(t, srv.Addr(), client.WithLogger(nil)))
	_, err := p.Send(within(t), &client.Message{Topic: "large", Body: noise(5 << 20)})
	require.ErrorIs(t, err, client.ErrInvalid)
	require.ErrorContains(t, err, "4194304")
	require.ErrorContains(t, err, "LargeBodies")
	_, err = p.Send(within(t), &client.Message{Topic: "large", Body: make([]byte, 5<<20)}) // it is small once it is compressed
	require.NoError(t, err)
}

func largeBodies(t *testing.T, addr string) {
	c := quiet(t, addr)
	plain := producer(t, c, client.SendLimit(2*limit), client.LargeBodies(0), client.Linger(time.Millisecond, 1<<20))
	bodies := map[string][]byte{"noise": noise(5<<20 + 17), "text": []byte(strings.Repeat("all work and no play ", 500_000)), "small": []byte("x")}
	topic := fresh("large")
	var sending sync.WaitGroup
	for name, body := range bodies {
		sending.Go(func() {
			_, err := plain.Send(t.Context(), &client.Message{Topic: topic, Tag: name, Body: body})
			require.NoError(t, err)
		})
	}
	sending.Wait()
	got := make(chan *client.Delivery, 10)
	_, err := c.Consumer(fresh("large-group"), func(_ context.Context, d *client.Delivery) error {
		got <- d
		if d.Attempt == 1 && d.Tag() == "noise" {
			return client.Later(time.Second)
		}
		return nil
	}, client.Subscribe(topic, ""), client.FromFirst())
	require.NoError(t, err)
	for range len(bodies) + 1 { // the retry is whole as well
		select {
		case d := <-got:
			require.Len(t, d.Body, len(bodies[d.Tag()]))
			require.Equal(t, sha256.Sum256(bodies[d.Tag()]), sha256.Sum256(d.Body))
		case <-time.After(limit):
			require.Fail(t, "no message came")
		}
	}
}

// Pieces that were all sent at once would share the line, and the time of each would be over before it has arrived.
func TestAFewPiecesOfABodyAreOnTheirWay(t *testing.T) {
	const slow = 600 * time.Millisecond
	srv := metaqtest.Start(t)
	c := connect(t, srv.Addr(), client.WithLogger(nil))
	p := producer(t, c, client.LargeBodies(1<<20))
	_, err := p.Send(within(t), &client.Message{Topic: "large", Body: noise(2 << 20)}) // finds the route
	require.NoError(t, err)
	srv.Inject(metaqtest.Fault{Request: metaqtest.Send, Delay: slow})
	began := time.Now()
	_, err = p.Send(within(t), &client.Message{Topic: "large", Body: noise(12 << 20)})
	require.NoError(t, err)
	require.GreaterOrEqual(t, time.Since(began), 4*slow, "three times four pieces, and the message")
}

// shelf is a store in memory that fails when it is told to.
type shelf struct {
	mu     sync.Mutex
	bodies map[string][]byte
	fail   error
}

func (s *shelf) Put(_ context.Context, id string, body []byte) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bodies[id] = body
	return id, s.fail
}

func (s *shelf) Get(_ context.Context, ref string) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.fail; err != nil {
		s.fail = nil
		return nil, err
	}
	body, ok := s.bodies[ref]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return body, nil
}

func TestBodiesInAStore(t *testing.T) {
	srv := metaqtest.Start(t)
	store := &shelf{bodies: map[string][]byte{}}
	c := connect(t, srv.Addr(), client.WithLogger(nil), client.WithBodyStore(store))
	p := producer(t, c, client.LargeBodies(100))
	ctx := within(t)
	send := func(text string) client.Sent {
		sent, err := p.Send(ctx, &client.Message{Topic: "checked", Body: []byte(text)})
		require.NoError(t, err)
		return sent
	}
	long := strings.Repeat("so long ", 20)
	first, second := send("short"), send(long)
	require.Len(t, store.bodies, 1)
	gone := send(long)
	delete(store.bodies, gone.ID)
	send("last")

	l, err := c.Puller("readers", client.Subscribe("checked", ""), client.FromFirst())
	require.NoError(t, err)
	store.fail = errors.New("the store is away")
	got := map[string]string{}
	failures := 0
	for len(got) < 3 {
		ds, err := l.Poll(ctx, 10)
		if err != nil {
			require.ErrorContains(t, err, "the store is away")
			failures++
		}
		for _, d := range ds {
			require.Empty(t, got[d.ID()])
			got[d.ID()] = string(d.Body)
		}
	}
	require.Equal(t, 1, failures)
	require.Equal(t, "short", got[first.ID])
	require.Equal(t, long, got[second.ID])

	store.fail = errors.New("full")
	_, err = p.Send(ctx, &client.Message{Topic: "checked", Body: []byte(long)})
	require.ErrorContains(t, err, "full")

	store.fail = nil // else the message without a body may wait for a retry first
	handled := newSeen()
	_, err = c.Consumer("handlers", handled.handle, client.Subscribe("checked", ""), client.FromFirst())
	require.NoError(t, err)
	require.Eventually(t, func() bool { return len(srv.Messages("%DLQ%handlers")) == 1 }, limit, 5*time.Millisecond, "a message without its body is a dead letter")
}
