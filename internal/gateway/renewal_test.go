package gateway

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/popping"
	"github.com/metaqio/metaq/message"
)

func TestRenewalSparesQuickMessagesAndEndsAfterThreeHours(t *testing.T) {
	r, began := popping.Receipt{Broker: []byte("a"), Bits: 1}, time.Now()
	l := leases{length: DefaultLease, all: map[leaseKey]lease{keyOf(&r): {receipt: r, delivered: began}}}
	require.Empty(t, l.due(began.Add(4*time.Second)))
	for _, age := range []time.Duration{5 * time.Second, 3*time.Hour - time.Second} {
		require.Equal(t, map[string][]popping.Receipt{"a": {r}}, l.due(began.Add(age)))
	}
	require.Empty(t, l.due(began.Add(3*time.Hour)))
	require.Nil(t, l.all, "the goroutine ends")
}

func TestOnlyRecentAttemptsAreRemembered(t *testing.T) {
	var a attempts
	key := func(i int) attemptKey { return attemptKey{id: fmt.Sprint(i)} }
	const answers = 2*maxAttemptReceipts/popping.MaxPop + 1
	for i := range answers {
		answer := make([]broker.Delivery, popping.MaxPop)
		answer[0].Receipt.Base = message.QueueOffset(i)
		a.remember(key(i), answer)
	}
	require.Nil(t, a.find(key(0)))
	require.Len(t, a.find(key(answers/2)), popping.MaxPop)
	a.forget([]popping.Receipt{{Base: answers / 2}})
	require.Nil(t, a.find(key(answers/2)))
}
