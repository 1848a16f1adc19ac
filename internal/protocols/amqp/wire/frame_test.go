package wire

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProtocolHeader(t *testing.T) {
	for header, want := range map[string]bool{
		ProtocolHeader: true, "AMQP\x01\x01\x00\x09": true, "AMQP\x01\x01\x08\x00": false, "AMQP\x03\x01\x00\x00": false, "AMQP": false,
	} {
		require.Equal(t, want, IsProtocolHeader([]byte(header)), "%q", header)
	}
}

func TestFrameMaxLimitsThePayload(t *testing.T) {
	require.Equal(t, 8200, must(MeasureFrame(unhex("03 0001 00002000"), 8192)))
	_, err := MeasureFrame(unhex("03 0001 00002001"), 8192)
	require.EqualError(t, err, "FRAME_ERROR - frame of type 3 has a payload of 8193 bytes, frame-max is 8192")
	require.Equal(t, 1<<24+FrameOverhead, must(MeasureFrame(unhex("03 0001 01000000"), 0)))
	_, err = MeasureFrame(unhex("03 0001 ffffffff"), 0)
	requireCode(t, FrameError, err)
}

func TestParseFrameNeedsExactlyOneFrame(t *testing.T) {
	b := AppendHeartbeat(nil)
	require.Equal(t, unhex("08 0000 00000000 ce"), b)
	require.Equal(t, FrameHeartbeat, must(ParseFrame(b)).Type)
	for _, wrong := range [][]byte{nil, b[:6], b[:7], append(b, frameEnd)} {
		_, err := ParseFrame(wrong)
		requireCode(t, FrameError, err)
	}
}

func TestContentIsSplitByFrameMax(t *testing.T) {
	for _, c := range []struct {
		size     int
		frameMax uint32
		parts    []int
	}{
		{0, 8192, nil},
		{8184, 8192, []int{8184}},
		{8185, 8192, []int{8184, 1}},
		{20000, 8192, []int{8184, 8184, 3632}}, // as RabbitMQ 4.2.5 splits it
		{20000, 0, []int{20000}},
	} {
		body := bytes.Repeat([]byte("abcdefg"), c.size)[:c.size]
		b := AppendContent([]byte{9}, 300, Properties{}, body, c.frameMax)[1:]
		next := func(want FrameType) []byte {
			size := must(MeasureFrame(b, c.frameMax))
			f := must(ParseFrame(b[:size]))
			require.Equal(t, want, f.Type)
			require.Equal(t, uint16(300), f.Channel)
			require.Same(t, &b[FrameHeadBytes], &f.Payload[0])
			b = b[size:]
			return f.Payload
		}
		payload := next(FrameHeader)
		header := must(ParseContentHeader(payload))
		require.Equal(t, uint64(c.size), header.BodySize)
		require.Equal(t, len(payload)+FrameOverhead, header.FrameBytes())
		for _, n := range c.parts {
			require.Equal(t, body[:n], next(FrameBody))
			body = body[n:]
		}
		require.Empty(t, b)
	}
}
