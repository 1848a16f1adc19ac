package popping

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/testing/storetest"
	"github.com/metaqio/metaq/message"
)

// TestReceiptsLeaveNoNames: anybody can make up receipts of groups and topics that do not exist.
func TestReceiptsLeaveNoNames(t *testing.T) {
	st := storetest.Open(t, storetest.Topic("T"), storetest.Group("G"))
	p := &Pass{Service: &Service{store: st}, tx: st.Begin()}
	defer p.tx.Unlock()
	require.Equal(t, message.PopRetryTopicV2("G", "T"), string(p.topicOf([]byte("G"), []byte("T"), PopRetryV2)))
	p.topicOf([]byte("X"), []byte("T"), PopRetryV2)
	p.topicOf([]byte("G"), []byte("X"), PopRetryV2)
	require.Nil(t, p.poppers.look("X", "T"))
	require.Nil(t, p.poppers.look("G", "X"))
}
