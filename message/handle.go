package message

import (
	"encoding/base64"
	"errors"
	"strconv"
	"strings"
)

// RecallHandle identifies a delayed message, so that its producer can recall (cancel) the message. The broker returns the handle in its
// response to the send. The text form is RocketMQ's: "v1 TOPIC BROKER DUE KEY" in URL-safe base64. MetaQ adds the message's log position as
// a sixth word, which clients ignore.
type RecallHandle struct {
	Topic, Broker string
	Due           int64 // delivery time, in ms since 1970
	Key           string
	Position      Position // log position of the delayed message, or −1 if the handle has none
}

const (
	recallHandleVersion   = "v1"
	minRecallHandleFields = 5
)

// AppendRecallHandle appends the text form of a [RecallHandle] to dst. at is the message's log position, or negative if that is unknown.
func AppendRecallHandle(dst []byte, topic []byte, broker string, due int64, key []byte, at Position) []byte {
	var buf [512]byte
	b := append(append(buf[:0], recallHandleVersion+" "...), topic...)
	b = append(append(append(b, ' '), broker...), ' ')
	b = append(strconv.AppendInt(b, due, 10), ' ')
	b = append(b, key...)
	if at >= 0 {
		b = strconv.AppendInt(append(b, ' '), int64(at), 10)
	}
	return base64.URLEncoding.AppendEncode(dst, b)
}

var errInvalidRecallHandle = errors.New("it is not what the answer to a send had")

// ParseRecallHandle parses the text form of a MetaQ or RocketMQ handle.
func ParseRecallHandle(text string) (h RecallHandle, err error) {
	raw, err := base64.URLEncoding.DecodeString(text)
	if err != nil {
		return h, errInvalidRecallHandle
	}
	words := strings.Split(string(raw), " ")
	if len(words) < minRecallHandleFields || words[0] != recallHandleVersion || words[1] == "" || words[4] == "" {
		return h, errInvalidRecallHandle
	}
	h = RecallHandle{Topic: words[1], Broker: words[2], Key: words[4], Position: -1}
	if h.Due, err = strconv.ParseInt(words[3], 10, 64); err != nil {
		return h, errInvalidRecallHandle
	}
	if len(words) > minRecallHandleFields {
		at, err := strconv.ParseInt(words[minRecallHandleFields], 10, 64)
		if err != nil || at < 0 {
			return h, errInvalidRecallHandle
		}
		h.Position = Position(at)
	}
	return h, nil
}
