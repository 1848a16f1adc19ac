package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/delivery/pulling"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// What a pull commits is known before it is stored, and no longer when that fails.
func TestACommitThatDoesNotArriveIsForgotten(t *testing.T) {
	b := benchBroker(t)
	send := benchSend()
	send.QueueID = 1
	for range 9 {
		_, err := b.sending.Send(t.Context(), admittedSend, &send)
		require.NoError(t, err)
	}
	commit(t, b, "G", "T", 1, 2)
	p := b.testPass()
	known, done := make(chan struct{}), make(chan struct{})
	batch := &shard.Batch{Done: func(failed *shard.Batch) {
		<-known
		b.store.BatchCompleted(failed)
		close(done)
	}}
	at := func() message.QueueOffset {
		p.Begin(passBatch())
		defer p.End()
		off, err := p.pull.Offset([]byte("G"), []byte("T"), 1, false, nil)
		require.NoError(t, err)
		return off
	}

	p.Begin(batch)
	_, err := p.pull.Pull(p.b.admittedRead(), &pulling.Request{Group: []byte("G"), Topic: []byte("T"), QueueID: 1, Offset: 7, Commit: 7, Max: 1, HasExpression: true, Expression: []byte("*")})
	require.NoError(t, err)
	batch.Term = 1000 // another leader's
	require.True(t, p.End())
	require.True(t, batch.Late)
	require.Equal(t, message.QueueOffset(7), at())
	close(known)
	<-done
	require.ErrorIs(t, batch.Err, shard.ErrNotLeader)
	require.Equal(t, message.QueueOffset(2), at())
}
