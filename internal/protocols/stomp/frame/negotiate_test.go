package frame

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func connectWith(headers ...string) *Frame { return new(frameOf(Connect, "", headers...)) }

func TestNegotiateVersion(t *testing.T) {
	v, err := NegotiateVersion(connectWith())
	require.NoError(t, err)
	require.Equal(t, V10, v)
	for value, want := range map[string]Version{"1.0": V10, "1.1,1.0": V11, "1.1, 1.2": V12, "1.0,2.0,": V10} {
		v, err := NegotiateVersion(connectWith("accept-version", value))
		require.NoError(t, err)
		require.Equal(t, want, v, value)
	}
	for _, value := range []string{"", "2.0", "1.20"} {
		_, err := NegotiateVersion(connectWith("accept-version", value))
		require.ErrorIs(t, err, ErrVersion, value)
	}
}

func TestParseHeartBeat(t *testing.T) {
	h, err := ParseHeartBeat(connectWith())
	require.NoError(t, err)
	require.Zero(t, h)
	for value, want := range map[string]HeartBeat{
		"500,2500":               {500 * time.Millisecond, 2500 * time.Millisecond},
		"-1, 1000":               {0, time.Second},
		"99999999999999999999,0": {math.MaxInt32 * time.Millisecond, 0},
	} {
		h, err := ParseHeartBeat(connectWith("heart-beat", value))
		require.NoError(t, err)
		require.Equal(t, want, h, value)
	}
	for _, value := range []string{"", "5", "5,", "1,2,3", "1.5,0"} {
		_, err := ParseHeartBeat(connectWith("heart-beat", value))
		require.ErrorIs(t, err, ErrMalformed, value)
	}
}

func TestNegotiateHeartBeat(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		server, client HeartBeat
		want           string
	}{
		{HeartBeat{s, s}, HeartBeat{s / 2, 3 * s}, "3000,1000"},
		{HeartBeat{s, s}, HeartBeat{2 * s, 0}, "0,2000"},
		{HeartBeat{s, 0}, HeartBeat{s, s}, "1000,0"},
	} {
		require.Equal(t, c.want, c.server.Negotiate(c.client).String())
	}
}

func FuzzNegotiate(f *testing.F) {
	f.Add("1.1,1.2", "500,2500")
	f.Fuzz(func(t *testing.T, version, heartBeat string) {
		connect := connectWith("accept-version", version, "heart-beat", heartBeat)
		if v, err := NegotiateVersion(connect); err == nil {
			require.Contains(t, version, string(v))
		}
		client, err := ParseHeartBeat(connect)
		if err != nil {
			return
		}
		agreed := HeartBeat{time.Second, time.Minute}.Negotiate(client)
		answer, err := ParseHeartBeat(connectWith("heart-beat", agreed.String()))
		require.NoError(t, err)
		require.Equal(t, HeartBeat{agreed.Receive, agreed.Send}, client.Negotiate(answer))
	})
}
