package torture

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAMessageThatIsHandledAfterTheLastAuditIsNotReportedAsMissing(t *testing.T) {
	s := newScript(groupKind{}, "")
	first, second := s.stored(), s.stored()
	open := check(&s.history, s.topic).violations
	require.Len(t, open, 2)

	s.consume(first)
	open = stillOpen(&s.history, s.topic, open)
	require.Len(t, open, 1)
	require.Equal(t, []*message{second}, open[0].messages)

	s.consume(second)
	open = stillOpen(&s.history, s.topic, open)
	require.Len(t, open, 1)
	require.Equal(t, "liveness", open[0].rule)
}
