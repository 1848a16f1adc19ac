package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/flow/breaker"
)

func TestAnOpenBreakerHoldsEachKindOfReaderUntilItIsClosed(t *testing.T) {
	for name, read := range gatedReads {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, got := newGatedRig(t), make(chan int)
				setOpen := func(value string) error {
					g, _ := r.b.Group("G")
					g.Attributes = map[string]string{"+" + breaker.AttributeOpen: value}
					return r.b.Admin(tester).PutGroup(t.Context(), g)
				}
				require.ErrorContains(t, setOpen("yes"), "breaker.open: it is true or false")
				require.NoError(t, setOpen("true"))
				r.send(5)
				require.Zero(t, read(r, 10*time.Second))

				go func() { got <- read(r, 10*time.Second) }()
				synctest.Wait()
				closed := time.Now()
				require.NoError(t, setOpen("false"))
				require.Equal(t, 2, <-got, "as many as the rig's gate allows")
				require.Less(t, time.Since(closed), 2*time.Second)
			})
		})
	}
}
