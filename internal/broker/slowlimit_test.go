package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/flow/limitconfig"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
)

func TestASenderThatComesBackWhenToldGetsALimitByTheMinute(t *testing.T) {
	for shards, perHour := range map[int]float64{1: 1200, 3: 400} {
		synctest.Test(t, func(t *testing.T) {
			b := benchBroker(t)
			conf := *b.Config()
			conf.Shards = func() []string { return make([]string, shards) }
			b.Configure(conf)
			putTopicWith(t, b, "T", limitconfig.Messages, "20/m")
			began := time.Now()
			require.NoError(t, sendBytes(t, b, "T", 1))
			for range 20 {
				err := sendBytes(t, b, "T", 1)
				require.ErrorContains(t, err, "topic T is over its limit of 20 messages a minute")
				<-time.After(refusal.Of(err).RetryAfter - time.Second/2)
				require.NoError(t, sendBytes(t, b, "T", 1), "it waits for the rest")
			}
			require.InDelta(t, 60*shards-1, time.Since(began).Seconds(), 0.05, "a second is the burst")
			slowed := b.throttle.Slowed()[0]
			require.EqualValues(t, 1, slowed.Share)
			require.InDelta(t, perHour, slowed.SharePerHour, 0.001)
		})
	}
}

func TestALimitByTheHourOutlastsTidyingAndSavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := benchBroker(t)
		putTopicWith(t, b, "T", limitconfig.Messages, "2/h")
		for _, pause := range []time.Duration{2 * time.Minute, 5 * time.Hour, 0} {
			require.NoError(t, sendBytes(t, b, "T", 1))
			<-time.After(29 * time.Minute)
			b.throttle.Tidy()
			require.ErrorContains(t, sendBytes(t, b, "T", 1), "2 messages an hour")
			<-time.After(pause)
		}
	})
}

func (r gatedRig) limitGroup(messages string) {
	g := entry.DefaultGroup("G")
	if messages != "" {
		g.Attributes = map[string]string{limitconfig.Messages: messages}
	}
	require.NoError(r.t, r.b.store.Do(r.t.Context(), &entry.PutGroup{Group: g}))
}

func TestAGroupReadsAtALimitByTheHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newGatedRig(t)
		r.limitGroup("100/h")
		r.send(11)
		began := time.Now()
		for got := 0; got < 11; r.b.throttle.Tidy() {
			n := gatedReads["pop"](r, 15*time.Second)
			require.LessOrEqual(t, n, 1)
			got += n
		}
		require.InDelta(t, 10*36-1, time.Since(began).Seconds(), 0.4)
	})
}

func TestReadsWithoutALimitAreNoDebtOfTheNextLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, read := newGatedRig(t), gatedReads["pop"]
		r.send(10)
		r.limitGroup("1/h")
		require.Equal(t, 1, read(r, 0))
		require.Zero(t, read(r, time.Minute))
		r.limitGroup("")
		require.Equal(t, 2, read(r, 0), "as many as the rig's gate allows")
		r.limitGroup("1/h")
		require.Equal(t, 1, read(r, time.Minute))
	})
}

func TestALimitByTheMinuteWaitsForTheDataFormat(t *testing.T) {
	var upgraded bool
	b, _, err := Open(Options{
		Shard: shard.Options{FS: vfs.NewMem(), Dir: "a", SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: Defaults(),
		Raise: func(format int) error {
			if format == limitconfig.DataFormat && !upgraded {
				return shard.ErrOlderMember
			}
			return nil
		},
	})
	require.NoError(t, err)
	defer func() { require.NoError(t, b.Close()) }()
	set := func(value string) [2]error {
		g := entry.DefaultGroup("G")
		g.Attributes = map[string]string{"+" + limitconfig.Messages: value}
		topic := entry.Topic{Name: "T", ReadQueues: 1, WriteQueues: 1, Perm: 6, Attributes: g.Attributes}
		return [2]error{b.Admin(tester).PutTopic(t.Context(), topic), b.Admin(tester).PutGroup(t.Context(), g)}
	}
	require.Zero(t, set("5"))
	for _, err := range set("20/m") {
		require.ErrorIs(t, err, shard.ErrOlderMember)
	}
	require.ErrorIs(t, set("120/m")[1], shard.ErrOlderMember, "a group keeps the spelling")
	g, _ := b.Group("G")
	require.Equal(t, "5", g.Attributes[limitconfig.Messages])
	upgraded = true
	require.Zero(t, set("20/m"))
}
