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

// Transaction is a half message that is neither committed nor rolled back yet. Times are in ms since 1970.
type Transaction struct {
	Broker      string `json:"broker"`
	Position    int64  `json:"position"` // position of the half message in the broker's log
	QueueOffset int64  `json:"queue_offset"`
	Size        int32  `json:"size"`
	Group       string `json:"group"`  // the producer group
	Online      int    `json:"online"` // number of connected producers of the group
	Checks      int32  `json:"checks"` // how often a producer was asked for the outcome
	NextCheck   int64  `json:"next_check"`
	Stored      int64  `json:"stored"`
	Immunity    *int64 `json:"immunity_ms,omitempty"` // delay before the first check, if the message sets one
	Topic       string `json:"topic,omitempty"`
	Queue       int32  `json:"queue"`
	ID          string `json:"id,omitempty"` // unique key
	Keys        string `json:"keys,omitempty"`
	Born        int64  `json:"born,omitempty"`
	Problem     string `json:"problem,omitempty"` // why the half message cannot be read

	addr string
}

// transactionPage is one page of a server's list of open transactions.
type transactionPage struct {
	Open         int           `json:"open"`
	Transactions []Transaction `json:"transactions"`
	Next         int64         `json:"next"`
}

// listPageSize is the maximum number of transactions or delayed messages that one request asks for.
const listPageSize = 500

// Transactions lists up to limit open transactions of each broker, oldest first. A non-empty group restricts the list to that producer
// group. open is the total for all groups. Only MetaQ supports it, because the classic protocol has no such request.
func (c *Client) Transactions(ctx context.Context, group string, limit int) (list []Transaction, open int, err error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, 0, err
	}
	for _, b := range brokers {
		after, left := int64(-1), limit
		for pages := 0; left > 0 && (after != 0 || pages == 0); pages++ {
			p, err := c.fetchTransactionPage(ctx, b, group, after, min(left, listPageSize))
			if err != nil {
				return nil, 0, err
			}
			if pages == 0 {
				open += p.Open
			}
			list = append(list, p.Transactions...)
			left -= len(p.Transactions)
			after = p.Next
		}
	}
	return list, open, nil
}

func (c *Client) fetchTransactionPage(ctx context.Context, b Broker, group string, after int64, limit int) (p transactionPage, err error) {
	query := url.Values{"after": {strconv.FormatInt(after, 10)}, "limit": {strconv.Itoa(limit)}}
	if group != "" {
		query.Set("group", c.ns.Wrap(group))
	}
	err = c.httpGet(ctx, b, "transactions", query, &p)
	p.Transactions = slices.DeleteFunc(p.Transactions, func(t Transaction) bool { return !c.ns.Has(t.Group) })
	for i := range p.Transactions {
		t := &p.Transactions[i]
		t.Broker, t.addr, t.Topic, t.Group = b.Name, b.Addr, c.ns.Unwrap(t.Topic), c.ns.Unwrap(t.Group)
	}
	return p, err
}

// Transaction finds an open transaction by the log position of its half message. broker may be empty if there is only one. Errors:
// ErrNotThere.
func (c *Client) Transaction(ctx context.Context, broker string, position int64) (Transaction, error) {
	brokers, err := c.namedOrAllBrokers(ctx, broker)
	if err != nil {
		return Transaction{}, err
	}
	if len(brokers) > 1 {
		return Transaction{}, fmt.Errorf("there are %d brokers: name the one that has the transaction", len(brokers))
	}
	p, err := c.fetchTransactionPage(ctx, brokers[0], "", position-1, 1)
	if err != nil {
		return Transaction{}, err
	}
	if len(p.Transactions) == 0 || p.Transactions[0].Position != position {
		return Transaction{}, fmt.Errorf("an open transaction at position %d of %s %w", position, brokers[0].Name, ErrNotThere)
	}
	return p.Transactions[0], nil
}

// HalfMessage reads the half message of a transaction.
func (c *Client) HalfMessage(ctx context.Context, t Transaction) (Message, error) {
	return c.messageAt(ctx, Broker{Name: t.Broker, Addr: t.addr}, message.TopicHalf, message.Position(t.Position))
}

// EndTransaction commits or rolls back a transaction on behalf of its producer.
func (c *Client) EndTransaction(ctx context.Context, t Transaction, commit bool) error {
	h := &protocol.EndTransactionRequest{
		Topic: []byte(t.Topic), ProducerGroup: t.Group, TranStateTableOffset: t.QueueOffset, CommitLogOffset: t.Position,
		CommitOrRollback: message.FlagTransactionRollback, FromTransactionCheck: true, MsgId: []byte(t.ID), TransactionId: []byte(t.ID), Bname: []byte(t.Broker),
	}
	if commit {
		h.CommitOrRollback = message.FlagTransactionCommit
	}
	_, err := c.call(ctx, t.addr, protocol.ReqEndTransaction, h, nil)
	return err
}

// ResumeTransaction restarts the checks of a transaction that the broker has abandoned. id is the offset ID of its message in the topic of
// stale transactions.
func (c *Client) ResumeTransaction(ctx context.Context, id string) error {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return err
	}
	host, _, err := message.ParseOffsetID(id)
	if err != nil {
		return fmt.Errorf("offset id: %w", err)
	}
	b, ok := brokerAt(brokers, host)
	if !ok {
		return fmt.Errorf("%s is no offset id of a broker here", id)
	}
	_, err = c.call(ctx, b.Addr, protocol.ReqResumeCheckHalfMessage, &protocol.ResumeCheckHalfMessageRequest{Topic: message.TopicTransactionStale, MsgId: id}, nil)
	return err
}
