package httpserver

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/timers"
	"github.com/metaqio/metaq/internal/storage/view/timer"
	"github.com/metaqio/metaq/message"
)

const timersPath = "/timers"

// timerList is the answer of /timers. Times are ms since 1970.
type timerList struct {
	Shard   string     `json:"shard"`
	Pending int        `json:"pending"` // the number of pending timers in all topics
	Timers  []timerRow `json:"timers"`
	Next    string     `json:"next,omitempty"` // the value of the parameter "from" for the next page
}

type timerRow struct {
	Position     int64  `json:"position"` // the message's position in the log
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
}

// timers lists delayed messages, the earliest due first, or shows the delayed message at a position.
func (d *Server) timers(w http.ResponseWriter, r *http.Request, b *broker.Broker) {
	q := listQuery{Values: r.URL.Query()}
	at, limit, from := q.number("position", 0, 1<<62, -1), q.limit(), q.timerCursor("from")
	if q.refused(w) {
		return
	}
	var found timers.List
	var err error
	if at < 0 {
		found, err = b.Admin(callerOf(r)).Timers(timers.Query{From: from, Topic: q.Get("topic"), Limit: limit})
	} else {
		found, err = b.Admin(callerOf(r)).Timer(message.Position(at))
	}
	if err != nil {
		fail(w, http.StatusInternalServerError, "internal", err.Error())
		return
	}
	list := timerList{Shard: b.Config().Name, Pending: found.Pending, Timers: []timerRow{}}
	if found.More {
		list.Next = formatTimerCursor(found.Next)
	}
	for _, t := range found.Timers {
		list.Timers = append(list.Timers, timerRow{
			Position: int64(t.Position), Due: t.Due, Size: t.Size, Topic: t.Topic, Queue: t.QueueID, Level: t.Level, Stored: t.Stored,
			ID: t.Key, Keys: t.Keys, Born: t.Born, RecallHandle: t.Handle, Problem: t.Problem,
		})
	}
	writeJSON(w, http.StatusOK, list)
}

// formatTimerCursor formats a cursor in the delivery order of timers: the due time and the log position.
func formatTimerCursor(p timer.SortKey) string { return fmt.Sprintf("%d-%d", p.Due, p.Position) }

// timerCursor parses a parameter in the format of formatTimerCursor.
func (q *listQuery) timerCursor(name string) timer.SortKey {
	due, at, _ := strings.Cut(q.Get(name), "-")
	return timer.SortKey{Due: q.parse(name, due, 0, 1<<62, 0), Position: message.Position(q.parse(name, at, 0, 1<<62, 0))}
}
