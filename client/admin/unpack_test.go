package admin

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/base/compress"
	"github.com/metaqio/metaq/message"
)

func TestOneAnswerIsDecompressedOnlyToALimit(t *testing.T) {
	small, _, err := compress.Pack(make([]byte, 1000), message.FlagCompressionZSTD)
	require.NoError(t, err)
	tooLarge := []byte("\x28\xb5\x2f\xfd\x80\x00\x01\x00\x00\x10\x01\x00\x00") // a frame that announces 256 MiB and a byte
	_, err = compress.Unpack(tooLarge, message.FlagCompressionZSTD)
	require.ErrorContains(t, err, "more than 268435456 bytes, which is the limit")
	var answer []byte
	host := netip.MustParseAddrPort("127.0.0.1:1")
	for i, body := range [][]byte{small, tooLarge, small} {
		answer = message.AppendRecord(answer, &message.Record{
			Topic: []byte("T"), QueueOffset: message.QueueOffset(10 + i), BornHost: host, StoreHost: host,
			Body: body, SysFlag: message.FlagCompressed | message.FlagCompressionZSTD,
		})
	}
	next := int64(13)
	pulled, err := new(Client).parseMessages("a", answer, &next)
	require.NoError(t, err)
	require.Len(t, pulled, 2)
	require.EqualValues(t, 12, next, "the next pull has the rest")
	found, err := new(Client).parseMessages("a", answer, nil)
	require.NoError(t, err)
	require.Equal(t, []string{"", "ZSTD", "ZSTD"}, []string{found[0].Packed, found[1].Packed, found[2].Packed})
}
