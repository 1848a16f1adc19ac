package kafka_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

func TestAHoldCommitsWhereMembersWithoutAnOffsetHaveStarted(t *testing.T) {
	t.Parallel()
	const latest, earliest = -1, -2
	for name, c := range map[string]struct {
		from          int64
		commits, more bool
		want          int64 // -1: none
	}{
		"at the end":                    {latest, false, false, 2},
		"at the end, with later ones":   {latest, true, true, 2},
		"at the beginning":              {earliest, true, false, 0},
		"in a group that never commits": {latest, false, true, -1},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 1, nil)
			conn := r.dial().create("t", 2)
			conn.send("t", 0, numbered(0, 0, "a", "b"))
			m := &member{group: "g"}
			conn.rejoin(m, "t", 0, 1)
			conn.offsetAt("t", latest+earliest-c.from) // sarama asks for both ends
			conn.fetch("t", 0, conn.offsetAt("t", c.from).Offset)
			if c.commits {
				require.Zero(t, conn.commit(*m, "t", 1, 0))
			}
			if c.more {
				conn.send("t", 0, numbered(0, 2, "c"))
			}
			require.NoError(t, r.api(http.MethodPost, "/groups/g/breaker/open", nil, nil))
			require.Equal(t, code.RebalanceInProgress, conn.heartbeat(*m))
			got, committed := conn.committed("g")["t 0"]
			if !committed {
				got = -1
			}
			require.Equal(t, c.want, got)
		})
	}
}

func TestAuthenticationIsNotRequiredWhileAProducerHasNoKey(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	enable := func() error {
		return r.api(http.MethodPut, "/access/mode", manage.AuthenticationChange{Mode: "true", DryRun: true}, nil)
	}
	c := r.dial().create("t", 1)
	require.NoError(t, enable())
	c.send("t", 0, numbered(0, 0, "a"))
	require.ErrorContains(t, enable(), "127.0.0.1")
	c.Close()
	untilEqual(t, nil, enable)
}
