package protocol

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzXAWork(f *testing.F) {
	f.Add((&XAWork{
		Messages: []XAMessage{{Topic: []byte("T"), Queue: -1, SysFlag: 1, Flag: -2, Born: 1 << 41, Properties: []byte("a\x01b\x02"), Body: []byte("body")}},
		Receipts: []XAReceipt{{[]byte("G"), []byte("T"), []byte("0 1 2 0 0 broker-a 0 0")}},
	}).Append(nil))
	f.Add([]byte{1, 255, 255, 255, 255})
	f.Fuzz(func(t *testing.T, body []byte) {
		work, err := ParseXAWork(body)
		if err != nil {
			return
		}
		require.Len(t, work.Append(nil), len(body))
		again, err := ParseXAWork(work.Append(nil))
		require.NoError(t, err)
		require.Equal(t, work, again)
	})
}

func TestXAWorkHasALimitedNumberOfItems(t *testing.T) {
	item := (&XAWork{Receipts: []XAReceipt{{}}}).Append(nil)
	_, err := ParseXAWork(bytes.Repeat(item, MaxXAItems))
	require.NoError(t, err)
	_, err = ParseXAWork(bytes.Repeat(item, MaxXAItems+1))
	require.ErrorIs(t, err, ErrXAItems)
}
