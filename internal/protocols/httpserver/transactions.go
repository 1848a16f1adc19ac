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
	Open         int           `json:"open"` // the number of open transactions in all groups
	Transactions []transaction `json:"transactions"`
	Next         int64         `json:"next,omitempty"` // the value of the parameter "after" for the next page
}

type transaction struct {
	Position    int64  `json:"position"` // the half message's position in the log
	QueueOffset int64  `json:"queue_offset"`
	Size        int32  `json:"size"`
	Group       string `json:"group"`  // the producer group
	Online      int    `json:"online"` // the number of the group's connected producers
	Checks      int32  `json:"checks"` // how often a producer was asked for the outcome
	NextCheck   int64  `json:"next_check"`
	Stored      int64  `json:"stored"`
	Immunity    *int64 `json:"immunity_ms,omitempty"` // the check immunity time that the message specifies
	Topic       string `json:"topic,omitempty"`       // the destination topic
	Queue       int32  `json:"queue"`
	ID          string `json:"id,omitempty"` // unique key
	Keys        string `json:"keys,omitempty"`
	Born        int64  `json:"born,omitempty"`
	Problem     string `json:"problem,omitempty"` // why the half message cannot be read
}

// transactions lists open transactions, the oldest first.
func (d *Server) transactions(w http.ResponseWriter, r *http.Request, b *broker.Broker) {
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
