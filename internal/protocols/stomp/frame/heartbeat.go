package frame

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"
)

// HeartBeat holds the intervals at which one side sends and receives heart-beats. Zero means none.
type HeartBeat struct{ Send, Receive time.Duration }

// ParseHeartBeat reads the header heart-beat of a frame. A missing header, and as in RabbitMQ a negative number, mean none. Intervals are cut
// to 2^31-1 ms, about 25 days, so that a caller can multiply them. Its error is [ErrMalformed].
func ParseHeartBeat(connect *Frame) (HeartBeat, error) {
	value, found := connect.Get("heart-beat")
	if !found {
		return HeartBeat{}, nil
	}
	first, second, _ := strings.Cut(value, ",")
	send, sendOK := parseNumber(first)
	receive, receiveOK := parseNumber(second)
	if !sendOK || !receiveOK {
		return HeartBeat{}, malformed("heart-beat is %.40q, not two numbers of milliseconds", value)
	}
	return HeartBeat{Send: interval(send), Receive: interval(receive)}, nil
}

// Negotiate returns the intervals that apply to the side that offers h. A server may put the result into CONNECTED instead of its offer,
// since the client derives the same intervals from both.
func (h HeartBeat) Negotiate(peer HeartBeat) HeartBeat {
	return HeartBeat{Send: agree(h.Send, peer.Receive), Receive: agree(h.Receive, peer.Send)}
}

// String returns the value of the header heart-beat.
func (h HeartBeat) String() string {
	return strconv.FormatInt(h.Send.Milliseconds(), 10) + "," + strconv.FormatInt(h.Receive.Milliseconds(), 10)
}

func agree(a, b time.Duration) time.Duration {
	if a <= 0 || b <= 0 {
		return 0
	}
	return max(a, b)
}

func interval(ms int64) time.Duration {
	return time.Duration(min(max(ms, 0), math.MaxInt32)) * time.Millisecond
}

// parseNumber reads a decimal number between optional spaces. One that does not fit becomes the nearest that does.
func parseNumber(text string) (int64, bool) {
	n, err := strconv.ParseInt(strings.Trim(text, " "), 10, 64)
	return n, err == nil || errors.Is(err, strconv.ErrRange)
}
