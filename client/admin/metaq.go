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

// Requests that only servers of ours know.

// Setting is a setting of a broker.
type Setting struct {
	Name   string `json:"name"` // RocketMQ's, if it has one
	Value  string `json:"value"`
	Source string `json:"source,omitempty"` // where the value comes from, in words; Apache RocketMQ does not tell
}

// Settings is Config, sorted by name, with the sources of the values and with the settings that RocketMQ has no name for.
func (c *Client) Settings(ctx context.Context, addr string) (list []Setting, err error) {
	err = c.callInto(ctx, addr, protocol.ReqDescribeSettings, noHeader{}, &list)
	if !answered(err, protocol.RespRequestCodeNotSupported) {
		return list, err
	}
	config, err := c.Config(ctx, addr)
	for _, name := range slices.Sorted(maps.Keys(config)) {
		list = append(list, Setting{Name: name, Value: config[name]})
	}
	return list, err
}

// DeleteOffsets forgets how far a group has consumed a topic, on all brokers: it would begin there as a new group does. That is refused while
// members subscribe the topic. It needs servers of ours. Errors: ErrNotThere, also if the group has no offsets in the topic.
func (c *Client) DeleteOffsets(ctx context.Context, group, topic string) error {
	r, err := c.Route(ctx, topic)
	if err != nil {
		return err
	}
	none := fmt.Errorf("an offset of group %s in topic %s %w", group, topic, ErrNotThere)
	for _, b := range r.Brokers {
		answer, err := c.call(ctx, b.Addr, protocol.ReqDeleteOffsets, &protocol.DeleteOffsetsRequest{Group: group, Topic: topic}, nil, protocol.RespQueryNotFound)
		if err != nil {
			return fmt.Errorf("delete offsets on %s: %w", b.Name, err)
		}
		if answer.Code == protocol.RespSuccess {
			none = nil
		}
	}
	return none
}

// Resend gives a dead letter to its group again, and to no other: with its id, body and properties, and all its attempts anew. It returns the
// retry topic that has the copy. The dead letter stays, so a second call sends a second copy. It needs servers of ours.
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
