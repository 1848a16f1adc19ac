//go:build !portable

package eventloop

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func sharingPoll(t *testing.T) *Poll {
	p := newPoll(t)
	require.NoError(t, p.ShareThread())
	return p
}

func TestASharedWaitMissesNothing(t *testing.T) {
	p := sharingPoll(t)
	s, peer := pair(t, p, 7)
	defer s.Close()
	b := make([]byte, 1)
	for i := range 2000 {
		write := func() { peer.Write([]byte("x")) }
		if i%2 == 0 { // during the wait, and before it
			go write()
		} else {
			write()
		}
		events, err := p.Block(patience)
		require.NoError(t, err)
		require.Equal(t, []Event{{Token: 7, Read: true}}, events)
		s.Read(b)
	}
}

func TestASharedWaitEndsByTimeAndByWake(t *testing.T) {
	p := sharingPoll(t)
	for _, limit := range []time.Duration{0, time.Millisecond, time.Millisecond, -1, patience, 0, -1} {
		woken, began := make(chan struct{}), time.Now()
		go func() {
			defer close(woken)
			if limit < 0 || limit == patience {
				p.Wake()
			}
		}()
		events, err := p.Block(limit)
		<-woken
		require.NoError(t, err)
		require.Empty(t, events)
		require.Less(t, time.Since(began), patience)
	}
}

func TestAnOfferNeverWaits(t *testing.T) {
	p := newPoll(t)
	s, peer := pair(t, p, 1)
	offer, taken := Offerer(peer), 0
	for n := -1; n != 0; taken += n {
		n = offer(make([]byte, 1<<20))
	}
	require.NoError(t, peer.Close())
	require.Zero(t, offer([]byte("x")))
	conn, err := p.Conn(s)
	require.NoError(t, err)
	defer conn.Close()
	got, err := io.Copy(io.Discard, conn)
	require.NoError(t, err)
	require.EqualValues(t, taken, got)

	pipe, _ := net.Pipe()
	require.Nil(t, Offerer(pipe))
}
