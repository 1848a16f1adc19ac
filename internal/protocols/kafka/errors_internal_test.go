package kafka

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

func TestAnInterruptedRequestGetsACodeThatClientsRetry(t *testing.T) {
	require.Equal(t, code.CoordinatorNotAvailable, ofGroup.codeOf(&refusal.Error{Reason: refusal.Internal, Detail: refusal.Unanswered}))
	require.Equal(t, code.UnknownServerError, ofGroup.codeOf(&refusal.Error{Reason: refusal.Internal}))
}
