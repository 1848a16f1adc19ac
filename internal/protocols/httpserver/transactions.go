package httpserver

import (
	"net/http"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/transactions"
	"github.com/metaqio/metaq/message"
)

const transactionsPath = "/transactions"

// transactionList is the answer of /transactions. Times are ms since 1970.
type transactionList struct {
	Shard        string        `json:"shard"`
	Open         int           `json:"open"` // so many are there, of all groups
	Transactions []transaction `json:"transactions"`
	Next         int64         `json:"next,omitempty"` // the next ones come with after=this
}

type transaction struct {
	Position    int64  `json:"position"` // of the half message
	QueueOffset int64  `json:"queue_offset"`
	Size        int32  `json:"size"`
	Group       string `json:"group"`  // of producers
	Online      int    `json:"online"` // producers of it that are connected
	Checks      int32  `json:"checks"` // so often one of them was asked
	NextCheck   int64  `json:"next_check"`
	Stored      int64  `json:"stored"`
	Immunity    *int64 `json:"immunity_ms,omitempty"` // that the message names
	Topic       string `json:"topic,omitempty"`       // the message is for
	Queue       int32  `json:"queue"`
	ID          string `json:"id,omitempty"` // unique key
	Keys        string `json:"keys,omitempty"`
	Born        int64  `json:"born,omitempty"`
	Problem     string `json:"problem,omitempty"` // why the half message cannot be read
}

// transactions lists what nobody has decided yet, the oldest first.
func (d *Door) transactions(w http.ResponseWriter, r *http.Request, b *broker.Broker) {
	q := listQuery{Values: r.URL.Query()}
	after, limit := q.number("after", -1, 1<<62, -1), q.limit()
	if q.refused(w) {
		return
	}
	found := b.Admin(callerOf(r)).Transactions(message.Position(after), q.Get("group"), limit)
	list := transactionList{Shard: b.Config().Name, Open: found.Open, Transactions: []transaction{}, Next: int64(found.Next)}
	for i := range found.Transactions {
		list.Transactions = append(list.Transactions, shownTransaction(&found.Transactions[i]))
	}
	writeJSON(w, http.StatusOK, list)
}

func shownTransaction(t *transactions.Transaction) transaction {
	s := transaction{
		Position: int64(t.Position), QueueOffset: int64(t.Offset), Size: t.Size, Group: t.Group, Online: t.Online, Checks: t.Checks,
		NextCheck: t.NextCheck, Stored: t.Stored, Topic: t.Topic, Queue: t.QueueID, ID: t.Key, Keys: t.Keys, Born: t.Born, Problem: t.Problem,
	}
	if t.Immunity >= 0 { // else it names none
		s.Immunity = &t.Immunity
	}
	return s
}
