package grpcapi

import (
	"bytes"
	"compress/gzip"
	"testing"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"github.com/stretchr/testify/require"
)

func TestTheBodiesOfOneRequestAreDecompressedOnlyToALimit(t *testing.T) {
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	z.Write(make([]byte, 1000))
	require.NoError(t, z.Close())
	m := &v2.Message{Body: packed.Bytes(), SystemProperties: &v2.SystemProperties{MessageId: "id", BodyEncoding: v2.Encoding_GZIP}}
	budget := 1500
	_, err := sendRequestWithin(&budget, "T", m, 2000)
	require.NoError(t, err)
	_, err = sendRequestWithin(&budget, "T", m, 500)
	require.ErrorContains(t, err, "max-message-bytes")
	_, err = sendRequestWithin(&budget, "T", m, 2000)
	require.ErrorContains(t, err, "268435456 bytes, which is the limit")
}
