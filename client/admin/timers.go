package admin

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/message"
)

// Timer is a delayed message that is not yet due. Times are in ms since 1970.
type Timer struct {
	Broker       string `json:"broker"`
	Position     int64  `json:"position"` // position of the message in the broker's log
	Due          int64  `json:"due"`
	Size         int32  `json:"size"`
	Topic        string `json:"topic,omitempty"` // the destination topic
	Queue        int32  `json:"queue"`
	Level        int32  `json:"level,omitempty"` // delay level, if it has one
	Stored       int64  `json:"stored,omitempty"`
	ID           string `json:"id,omitempty"` // unique key
	Keys         string `json:"keys,omitempty"`
	Born         int64  `json:"born,omitempty"`
	RecallHandle string `json:"recall_handle,omitempty"`
	Problem      string `json:"problem,omitempty"` // why the message cannot be read

	addr string
}

// timerPage is one page of a server's list of delayed messages.
type timerPage struct {
	Pending int     `json:"pending"`
	Timers  []Timer `json:"timers"`
	Next    string  `json:"next"`
}

func (c *Client) fetchTimerPage(ctx context.Context, b Broker, query url.Values) (p timerPage, err error) {
	err = c.httpGet(ctx, b, "timers", query, &p)
	p.Timers = slices.DeleteFunc(p.Timers, func(t Timer) bool { return !c.ns.Has(t.Topic) })
	for i := range p.Timers {
		t := &p.Timers[i]
		t.Broker, t.addr, t.Topic = b.Name, b.Addr, c.ns.Unwrap(t.Topic)
	}
	return p, err
}

// Timers lists up to limit delayed messages of each broker, earliest due first. A non-empty topic restricts the list to that topic. pending
// is the total for all topics. Only MetaQ supports it.
func (c *Client) Timers(ctx context.Context, topic string, limit int) (list []Timer, pending int, err error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, 0, err
	}
	for _, b := range brokers {
		query := url.Values{}
		if topic != "" {
			query.Set("topic", c.ns.Wrap(topic))
		}
		for left, pages := limit, 0; left > 0 && (pages == 0 || query.Get("from") != ""); pages++ {
			query.Set("limit", strconv.Itoa(min(left, listPageSize)))
			p, err := c.fetchTimerPage(ctx, b, query)
			if err != nil {
				return nil, 0, err
			}
			if pages == 0 {
				pending += p.Pending
			}
			list = append(list, p.Timers...)
			left -= len(p.Timers)
			query.Set("from", p.Next)
		}
	}
	return list, pending, nil
}

// Timer finds a delayed message by its log position. broker may be empty if there is only one. Errors: ErrNotThere.
func (c *Client) Timer(ctx context.Context, broker string, position int64) (Timer, error) {
	brokers, err := c.namedOrAllBrokers(ctx, broker)
	if err != nil {
		return Timer{}, err
	}
	if len(brokers) > 1 {
		return Timer{}, fmt.Errorf("there are %d brokers: name the one that has the message", len(brokers))
	}
	p, err := c.fetchTimerPage(ctx, brokers[0], url.Values{"position": {strconv.FormatInt(position, 10)}})
	if err != nil {
		return Timer{}, err
	}
	if len(p.Timers) == 0 {
		return Timer{}, fmt.Errorf("a message that waits for its time at position %d of %s %w", position, brokers[0].Name, ErrNotThere)
	}
	return p.Timers[0], nil
}

// TimedMessage reads the message of a timer.
func (c *Client) TimedMessage(ctx context.Context, t Timer) (Message, error) {
	topic := message.TopicTimer
	if t.Level > 0 {
		topic = message.TopicSchedule
	}
	return c.messageAt(ctx, Broker{Name: t.Broker, Addr: t.addr}, topic, message.Position(t.Position))
}

// RecallTimer cancels a delayed message, so that it is never delivered.
func (c *Client) RecallTimer(ctx context.Context, t Timer) error {
	h := &protocol.RecallMessageRequest{Topic: t.Topic, RecallHandle: t.RecallHandle, Bname: t.Broker}
	_, err := c.call(ctx, t.addr, protocol.ReqRecallMessage, h, nil)
	return err
}
