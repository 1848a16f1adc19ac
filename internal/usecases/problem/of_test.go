package problem

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
)

func TestAnInterruptedRequestIsNoInternalError(t *testing.T) {
	interrupted := Of(&refusal.Error{Reason: refusal.Internal, Detail: refusal.Unanswered, Text: "context canceled"})
	require.Equal(t, http.StatusServiceUnavailable, interrupted.Status)
	require.Equal(t, "timeout", interrupted.Code)
	require.Equal(t, http.StatusInternalServerError, Of(&refusal.Error{Reason: refusal.Internal, Text: "a fault"}).Status)
}
