package classic_test

import (
	"bufio"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/transport/protocol"
)

func BenchmarkSend(b *testing.B) {
	benchmarkRequest(b, protocol.ReqSendMessageV2, sendFields("T", 0, "", nil), make([]byte, 100))
}

func BenchmarkPull(b *testing.B) {
	benchmarkRequest(b, protocol.ReqPullMessage, pullFields("G", "T", 0, 0, nil), nil)
}

// benchmarkRequest repeats one frame on a plain socket, so that the client allocates at most the remark of an answer.
func benchmarkRequest(b *testing.B, code int32, fields ext, body []byte) {
	for _, name := range []string{"direct", "proxy"} {
		b.Run(name, func(b *testing.B) {
			r := start(b, rigOptions{leader: name == "proxy"})
			c := r.client(b)
			c.makeTopic("T", 1)
			c.join("member", "G", "T")
			c.mustSend("T", 0, "body", "")
			frame := c.command(code, fields, body).Append(nil)

			conn, err := net.Dial("tcp", r.addr)
			require.NoError(b, err)
			defer conn.Close()
			in := bufio.NewReader(conn)
			var answer protocol.Command
			b.ReportAllocs()
			for b.Loop() {
				if err := roundTrip(conn, in, frame, &answer); err != nil || answer.Code != protocol.RespSuccess {
					b.Fatal(err, answer.Code, answer.Remark)
				}
			}
		})
	}
}

func roundTrip(conn net.Conn, in *bufio.Reader, frame []byte, answer *protocol.Command) error {
	if _, err := conn.Write(frame); err != nil {
		return err
	}
	head, err := in.Peek(8)
	if err != nil {
		return err
	}
	size, err := protocol.FrameSize(head, in.Size())
	if err != nil {
		return err
	}
	if frame, err = in.Peek(size); err != nil {
		return err
	}
	if _, err = in.Discard(size); err != nil {
		return err
	}
	return answer.Decode(frame)
}
