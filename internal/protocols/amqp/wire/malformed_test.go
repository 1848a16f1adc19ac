package wire

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// refused has frames for which RabbitMQ 4.2.5 closed the connection, with its code and method. The frame-max was 8,192, and each content
// header followed a basic.publish.
var refused = []struct {
	name, frames string
	code         Code
	method       MethodID
}{
	{"wrong end of frame", "0800000000000000", FrameError, 0},
	{"unknown frame type", "09000100000000ce", FrameError, 0},
	{"unknown frame type on channel 0", "04000000000000ce", FrameError, 0},
	{"heartbeat with a payload", "0800000000000100ce", FrameError, 0},
	{"heartbeat on a channel", "08000100000000ce", UnexpectedFrame, 0},
	{"heartbeat with a payload on a channel", "0800010000000100ce", FrameError, 0},
	{"payload above frame-max", "03000100002001", FrameError, 0},
	{"payload of 4 GiB", "030001ffffffff", FrameError, 0},
	{"header on channel 0", "0200000000000e003c000000000000000000000000ce", UnexpectedFrame, 0},
	{"body on channel 0", "0300000000000100ce", UnexpectedFrame, 0},
	{"method without a whole ID", "01000100000003003c00ce", FrameError, 0},
	{"short method", "01000100000006003c00500000ce", FrameError, IDBasicAck},
	{"byte after a method", "01000100000005005a000a00ce", FrameError, IDTxSelect},
	{"short method on channel 0", "01000000000005000a003200ce", InternalError, 0},
	{"string longer than its method", "01000100000009003c00460000097100ce", FrameError, IDBasicGet},
	{"table longer than its method", "0100010000000c0032000a00000004ffffffffce", FrameError, IDQueueDeclare},
	{"name that is not UTF-8", "0100010000000d0032000a000001ff0400000000ce", FrameError, 0},
	{"name with an overlong encoding", "0100010000000e0032000a000002c0800400000000ce", FrameError, 0},
	{"name with half a character", "0100010000000e0032000a00000261c30400000000ce", FrameError, 0},
	{"text that is not UTF-8 on channel 0", "0100000000000c000a003200c801ff00000000ce", FrameError, IDConnectionClose},
	{"bad name in a short method", "01000100000008003c0046000001ffce", FrameError, IDBasicGet},
	{"bad name and a byte after the method", "0100010000000a003c0046000001ff0000ce", FrameError, IDBasicGet},
	{"argument of unknown type on channel 0", "01000000000011000a000b0000000301615a000000000000ce", InternalError, 0},
	{"bad argument and a byte after the method", "010001000000100032000a000000040000000301615a00ce", FrameError, IDQueueDeclare},
	{"short content header", "02000100000005003c000000ce", FrameError, 0},
	{"content header of another class", "0200010000000e0032000000000000000000000000ce", UnexpectedFrame, IDBasicPublish},
	{"content header with a weight", "0200010000000e003c000100000000000000000000ce", UnexpectedFrame, IDBasicPublish},
	{"no property flags", "0200010000000c003c00000000000000000000ce", InternalError, 0},
	{"missing property", "0200010000000e003c000000000000000000008000ce", InternalError, 0},
	{"byte after the properties", "0200010000000f003c00000000000000000000000000ce", InternalError, 0},
	{"second word of property flags", "02000100000010003c0000000000000000000000010000ce", InternalError, 0},
	{"header of type U", "02000100000017003c000000000000000000002000000000050161550001ce", InternalError, 0},
	{"header without a value", "02000100000014003c000000000000000000002000000000020161ce", InternalError, 0},
	{"array longer than its table", "02000100000019003c0000000000000000000020000000000701614100000001ce", InternalError, 0},
}

// tolerated has unusual frames that RabbitMQ 4.2.5 accepted.
var tolerated = []struct{ name, frames string }{
	{"unused flags", "0100010000000b003c000a000000000001fece"},
	{"ticket", "0100010000000c0032000a0007000400000000ce"},
	{"name with U+FFFE", "0100010000000f0032000a000003efbfbe0400000000ce"},
	{"name with U+FFFF", "0100010000000f0032000a000003efbfbf0400000000ce"},
	{"name with U+FFFD", "0100010000000f0032000a000003efbfbd0400000000ce"},
	{"name with U+10FFFF", "010001000000100032000a000004f48fbfbf0400000000ce"},
	{"name with NUL", "0100010000000e0032000a00000261000400000000ce"},
	{"routing key that is not UTF-8", "0100010000000a003c002800000001ff00ce0200010000000e003c000000000000000000000000ce"},
	{"argument with a name that is not UTF-8", "0100010000000f0032000a000000040000000301ff56ce"},
	{"unused property flags", "0200010000000e003c000000000000000000000003ce"},
	{"property that is not UTF-8", "02000100000010003c00000000000000000000800001ffce"},
	{"delivery mode 9", "0200010000000f003c00000000000000000000100009ce"},
	{"header of type L", "0200010000001d003c0000000000000000000020000000000b01614cffffffffffffffffce"},
}

// decodeAll decodes frames as a server does, and returns the first error.
func decodeAll(b []byte) error {
	for len(b) > 0 {
		size, err := MeasureFrame(b, MinFrameMax)
		if err != nil {
			return err
		}
		f, err := ParseFrame(b[:size])
		switch f.Type {
		case FrameMethod:
			_, err = ParseMethod(f.Payload)
		case FrameHeader:
			_, err = ParseContentHeader(f.Payload)
		}
		if err != nil {
			return err
		}
		b = b[size:]
	}
	return nil
}

func TestMalformedFramesGetTheCodesOfRabbitMQ(t *testing.T) {
	for _, c := range refused {
		t.Run(c.name, func(t *testing.T) {
			e := requireCode(t, c.code, decodeAll(unhex(c.frames)))
			require.Equal(t, c.method, e.Method)
			require.True(t, e.Code.ClosesConnection())
		})
	}
}

func TestFramesThatRabbitMQToleratesAreAccepted(t *testing.T) {
	for _, c := range tolerated {
		require.NoError(t, decodeAll(unhex(c.frames)), c.name)
	}
}

func TestErrorsThatDifferFromRabbitMQ(t *testing.T) {
	for _, c := range []struct{ payload, text string }{
		{"003c03e7", "COMMAND_INVALID - unknown method 999 of class 60"},
		{"0032000a 0000 00 04 00000003 01615a", "INTERNAL_ERROR - a table or array has a value of the unknown type 'Z'"},
		{"003c0046 0000 03eda080 00", `FRAME_ERROR - basic.get has a string that is not valid UTF-8: "\xed\xa0\x80"`},
	} {
		_, err := ParseMethod(unhex(c.payload))
		require.EqualError(t, err, c.text)
	}
}
