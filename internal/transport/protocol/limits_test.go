package protocol

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRefusalsOfLargeBodiesNameTheLimit(t *testing.T) {
	empties := `{"consumerDataSet":[` + strings.Repeat("{},", 1<<16) + "{}]}"
	require.ErrorContains(t, ParseJSON([]byte(empties), new(HeartbeatData)), "the limit is 8 times its size, and 64 MiB")

	var packed bytes.Buffer
	z, _ := zlib.NewWriterLevel(&packed, zlib.BestSpeed)
	z.Write(binary.BigEndian.AppendUint32(nil, maxInflated))
	z.Write(make([]byte, maxInflated))
	require.NoError(t, z.Close())
	_, err := ParseRegisterBroker(packed.Bytes(), ServerVersion, 0)
	require.ErrorContains(t, err, "more than 33554432 bytes, which is the limit")
}
