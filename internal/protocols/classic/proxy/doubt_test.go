package proxy

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/message"
)

func TestToldPositionsAreBounded(t *testing.T) {
	var ackedPositions ackedPositions
	for at := range message.Position(3 * maxAcked) {
		ackedPositions.add([]message.Position{at + 1})
		if len(ackedPositions.positions) > ackedPositions.limit {
			ackedPositions.forget(0, 1)
		}
		require.LessOrEqual(t, len(ackedPositions.positions), 2*maxAcked)
	}
	_, ok := ackedPositions.doubt(searchBound{})
	require.False(t, ok)
	d, ok := ackedPositions.doubt(searchBound{after: 3*maxAcked - 1})
	require.True(t, ok)
	require.Equal(t, []message.Position{3 * maxAcked}, d.Told)
}

func FuzzPositionsOfAnAnswer(f *testing.F) {
	f.Add([]byte("7F00000100002A9F00000000000000FF,x,"), int64(7))
	f.Fuzz(func(t *testing.T, ids []byte, at int64) {
		ids = message.AppendOffsetID(append(ids, ','), netip.MustParseAddrPort("[::1]:1"), message.Position(at))
		got := appendPositions(nil, ids)
		require.EqualValues(t, at, got[len(got)-1])
	})
}
