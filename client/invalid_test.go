package client_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/client"
)

func TestOptionsThatMakeNoSense(t *testing.T) {
	c, dir := quiet(t, serverWith(t, 1).Addr()), t.TempDir()
	file := func(name, text string) client.ConsumerOption {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return client.ProgressFile(filepath.Join(dir, name))
	}
	type cases map[string][]client.ConsumerOption // by what the error says
	refused := func(table cases, join func(...client.ConsumerOption) (any, error)) {
		for want, opts := range table {
			_, err := join(append(opts, client.Subscribe("T", ""))...)
			require.ErrorIs(t, err, client.ErrInvalid, want)
			require.ErrorContains(t, err, want)
		}
	}
	refused(cases{
		"ManualCommit is no option of a Consumer": {client.ManualCommit()},
		"Invisible is no option":                  {client.Invisible(time.Minute)},
		"ProgressFile needs Broadcast":            {file("good", "{}")},
		"ProgressOnServer needs Broadcast":        {client.ProgressOnServer()},
		"ProgressFile and ProgressOnServer":       {client.Broadcast(), file("good", "{}"), client.ProgressOnServer()},
		"ProgressFile: the path":                  {client.Broadcast(), client.ProgressFile("")},
		"ProgressFile: write":                     {client.Broadcast(), client.ProgressFile(filepath.Join(dir, "absent", "file"))},
		"no table of topics":                      {client.Broadcast(), file("null", "null")},
		"has offset -2":                           {client.Broadcast(), file("negative", `{"T":{"b/0":-2}}`)},
		"MaxAttempts and Broadcast":               {client.Broadcast(), client.MaxAttempts(3)},
		"Ordered and Broadcast":                   {client.Broadcast(), client.Ordered()},
		"BalanceBy and BalanceByServer":           {client.BalanceBy(client.Circle), client.BalanceByServer()},
		"FromFirst and FromLast":                  {client.FromLast(), client.FromFirst()},
		"BalanceBy: ":                             {client.BalanceBy(nil)},
		"FromOwn: ":                               {client.FromOwn(nil)},
		"BatchSize is no option":                  {client.BatchSize(2, 0)},
		"BufferTotal: ":                           {client.BufferTotal(0)},
		"Grace: ":                                 {client.Grace(-1)},
		"StuckAfter: ":                            {client.StuckAfter(0)},
		`"a|b"`:                                   {client.Subscribe("U", "a|b")},
		`"a || *"`:                                {client.Subscribe("U", "a || *")},
		`with " "`:                                {client.Subscribe("U", " ")},
	}, func(opts ...client.ConsumerOption) (any, error) {
		return c.Consumer("G", func(context.Context, *client.Delivery) error { return nil }, opts...)
	})
	refused(cases{
		"MaxAttempts is no option of a Puller": {client.MaxAttempts(2)},
		"ManualCommit and CommitEvery":         {client.ManualCommit(), client.CommitEvery(time.Second)},
		"ProgressFile needs Broadcast":         {file("good", "{}")},
	}, func(opts ...client.ConsumerOption) (any, error) { return c.Puller("G", opts...) })
	refused(cases{
		"ManualCommit is no option of a Receiver": {client.ManualCommit()},
		"ProgressFile is no option":               {file("good", "{}")},
		"Renew: the limit":                        {client.Renew(time.Second)},
	}, func(opts ...client.ConsumerOption) (any, error) { return c.Receiver("G", opts...) })
}

func TestSendsThatMakeNoSense(t *testing.T) {
	srv := serverWith(t, 1)
	c, ctx := quiet(t, srv.Addr()), within(t)
	p := producer(t, c, client.ProducerGroup("P"), client.Linger(time.Millisecond, 1<<10), always(client.Commit))
	errOf := func(_ any, err error) error { return err }
	for want, err := range map[string]error{
		"WithName":               errOf(client.New(srv.Addr(), client.WithName(""))),
		"Compress":               errOf(c.Producer(client.Compress(9, 0))),
		"Pick and PickFastest":   errOf(c.Producer(client.PickFastest(), client.Pick(func(*client.Message, []client.Queue) int { return 0 }))),
		"the message is nil":     errOf(p.Send(ctx, nil)),
		"message 1 of the batch": errOf(p.SendBatch(ctx, []*client.Message{toT("x"), nil})),
		"SendInTransaction":      errOf(p.SendInTransaction(ctx, toT("x"), nil)),
		"Reply":                  p.Reply(ctx, nil, toT("x")),
	} {
		require.ErrorIs(t, err, client.ErrInvalid, want)
		require.ErrorContains(t, err, want)
	}
	require.Empty(t, srv.Messages("T"))
}

func TestAssignChecksItsQueues(t *testing.T) {
	srv := serverWith(t, 1, "a")
	l := puller(t, quiet(t, srv.Addr()), "G")
	queues, err := l.Queues(within(t), "T")
	require.NoError(t, err)
	q := queues[0]
	require.NoError(t, l.Assign(within(t), q, q))
	for want, absent := range map[string]client.Queue{
		"at broker elsewhere": {Topic: "T", Broker: "elsewhere"}, "T has no queue 99": {Topic: "T", Broker: q.Broker, ID: 99},
		"no queue -1": {Topic: "T", Broker: q.Broker, ID: -1}, "U has no queue": {Topic: "U", Broker: q.Broker},
	} {
		err := l.Assign(within(t), absent)
		require.ErrorIs(t, err, client.ErrNoQueue)
		require.ErrorContains(t, err, want)
	}
	deal(srv, 1, "b")
	require.Equal(t, []string{"a", "b"}, polled(t, l, 2), "the queue is still read, and once")
	srv.CreateTopic("T", 2)
	require.NoError(t, l.Assign(within(t), client.Queue{Topic: "T", Broker: q.Broker, ID: 1}))
	require.NoError(t, l.Close())
	require.ErrorIs(t, l.Assign(within(t), q), client.ErrClosed)
}
