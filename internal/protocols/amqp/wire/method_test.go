package wire

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func payloadOf(m Method) []byte { return must(ParseFrame(must(AppendMethod(nil, 1, m)))).Payload }

func TestMethodsHaveTheEncodingOfRabbitMQ(t *testing.T) {
	covered := map[MethodID]bool{}
	for _, s := range slices.Concat(samples, capturedMethods) {
		covered[s.method.ID()] = true
		payload := unhex(s.payload)
		require.Equal(t, payload, payloadOf(s.method), "%v", s.method.ID())
		decoded := must(ParseMethod(payload))
		clear(payload) // the method must not refer to its frame
		require.Equal(t, s.method, decoded)
	}
	require.Len(t, covered, len(methods))
}

func TestFlagsAreInTheOrderOfTheirFields(t *testing.T) {
	for id, known := range methods {
		plain, bit := payloadOf(known.create()), byte(1)
		for i := range reflect.TypeOf(known.create()).Elem().NumField() {
			m := known.create()
			field := reflect.ValueOf(m).Elem().Field(i)
			if field.Kind() != reflect.Bool {
				continue
			}
			field.SetBool(true)
			payload := payloadOf(m)
			require.Equal(t, m, must(ParseMethod(payload)))
			var changed byte
			for j := range payload {
				changed |= payload[j] ^ plain[j]
			}
			require.Equal(t, bit, changed, "field %d of %v", i, id)
			bit <<= 1
		}
	}
}

func TestMethodsOfAnotherLengthAreRefused(t *testing.T) {
	for _, s := range samples {
		payload, code := unhex(s.payload), FrameError
		if s.method.ID().Class() == ClassConnection {
			code = InternalError
		}
		for n := methodIDBytes; n < len(payload); n++ {
			_, err := ParseMethod(payload[:n])
			requireCode(t, code, err)
		}
		_, err := ParseMethod(append(payload, 0))
		requireCode(t, code, err)
	}
}

func TestLongNameIsNotEncoded(t *testing.T) {
	m := &BasicPublish{RoutingKey: strings.Repeat("k", MaxShortString)}
	require.Equal(t, m, must(ParseMethod(payloadOf(m))))
	m.RoutingKey += "k"
	b, err := AppendMethod([]byte("kept"), 1, m)
	require.EqualError(t, err, "INTERNAL_ERROR - basic.publish has a string of 256 bytes, the limit is 255")
	require.Equal(t, "kept", string(b))
}

func TestAppendEqualsAppendMethod(t *testing.T) {
	publish, deliver, ack := &BasicPublish{"e", "k", true, false}, &BasicDeliver{"c", 1, true, "e", "k"}, &BasicAck{2, true}
	require.Equal(t, must(AppendMethod([]byte{9}, 300, publish)), must(publish.Append([]byte{9}, 300)))
	require.Equal(t, must(AppendMethod([]byte{9}, 300, deliver)), must(deliver.Append([]byte{9}, 300)))
	require.Equal(t, must(AppendMethod([]byte{9}, 300, ack)), ack.Append([]byte{9}, 300))
}

func TestDecoderKeepsNothingOfEarlierMethods(t *testing.T) {
	var d Decoder
	for _, m := range []Method{&BasicPublish{"e", "k", true, true}, &BasicPublish{}, &BasicAck{1, true}, &BasicAck{}} {
		payload := payloadOf(m)
		require.Equal(t, m, must(d.Method(payload)))
		_, err := d.Method(append(payload, 0))
		require.Error(t, err)
	}
}

func TestMethodID(t *testing.T) {
	require.Equal(t, "exchange.unbind-ok", IDExchangeUnbindOK.String())
	require.Equal(t, []uint16{40, 51}, []uint16{IDExchangeUnbindOK.Class(), IDExchangeUnbindOK.Number()})
	var withContent []string
	for id := range methods {
		if id.HasContent() {
			withContent = append(withContent, id.String())
		}
	}
	require.ElementsMatch(t, []string{"basic.publish", "basic.return", "basic.deliver", "basic.get-ok"}, withContent)
}
