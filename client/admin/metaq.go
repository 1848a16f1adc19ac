package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// This file contains requests that only MetaQ servers support.

// Setting is a setting of a broker.
type Setting struct {
	Name   string `json:"name"` // RocketMQ's name for the setting, if there is one
	Value  string `json:"value"`
	Source string `json:"source,omitempty"` // readable text that says where the value was set; empty for Apache RocketMQ
}

// Settings returns a broker's settings, sorted by name. Unlike [Client.Config], it includes the source of each value, and the settings that
// only MetaQ has.
func (c *Client) Settings(ctx context.Context, addr string) (list []Setting, err error) {
	err = c.callJSON(ctx, addr, protocol.ReqDescribeSettings, noHeader{}, &list)
	if !hasResponseCode(err, protocol.RespRequestCodeNotSupported) {
		return list, err
	}
	config, err := c.Config(ctx, addr)
	for _, name := range slices.Sorted(maps.Keys(config)) {
		list = append(list, Setting{Name: name, Value: config[name]})
	}
	return list, err
}

// DeleteOffsets deletes a group's offsets in a topic on all brokers, so that the group starts there like a new group. It is refused while
// members subscribe to the topic. Only MetaQ supports it. Errors: ErrNotThere, also if the group has no offsets in the topic.
func (c *Client) DeleteOffsets(ctx context.Context, group, topic string) error {
	r, err := c.Route(ctx, topic)
	if err != nil {
		return err
	}
	errNoOffsets := fmt.Errorf("an offset of group %s in topic %s %w", group, topic, ErrNotThere)
	for _, b := range r.Brokers {
		answer, err := c.call(ctx, b.Addr, protocol.ReqDeleteOffsets, &protocol.DeleteOffsetsRequest{Group: group, Topic: topic}, nil, protocol.RespQueryNotFound)
		if err != nil {
			return fmt.Errorf("delete offsets on %s: %w", b.Name, err)
		}
		if answer.Code == protocol.RespSuccess {
			errNoOffsets = nil
		}
	}
	return errNoOffsets
}

// Resend delivers a dead letter again, only to the consumer group that failed to consume it. The copy has the same ID, body and properties,
// and its attempt count restarts. Resend returns the name of the retry topic that contains the copy. The dead letter is not removed, so a
// second call sends a second copy. Only MetaQ supports Resend.
func (c *Client) Resend(ctx context.Context, letter *Message) (topic string, err error) {
	group, ok := strings.CutPrefix(letter.Topic, message.DLQPrefix)
	if !ok {
		return "", fmt.Errorf("message %s is no dead letter: it is in topic %s", letter.OffsetID, letter.Topic)
	}
	addr, err := c.queueAddr(ctx, letter.Queue)
	if err != nil {
		return "", err
	}
	answer, err := c.call(ctx, addr, protocol.ReqResendDeadLetter, &protocol.ResendDeadLetterRequest{Group: group, Offset: letter.Position}, nil)
	if err != nil {
		return "", err
	}
	var h protocol.ResendDeadLetterResponse
	err = h.Decode(&answer.Ext)
	return c.ns.Unwrap(h.Topic), err
}
