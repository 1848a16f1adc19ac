package guards

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/deferred"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

// playFor plays columns without exemptions, of which a function judges each cell.
func playFor(t *testing.T, list []*column, faultOf func(*cell) string) {
	t.Parallel()
	w, played := startCluster(t), 0
	play := func(col *column) (faults []string, count int, _ error) {
		cells, err := w.cellsOf(col)
		if err != nil {
			return nil, 0, err
		}
		w.settle()
		err = w.actUnderGuard(col, cells)
		var mu sync.Mutex
		each(cells, func(c *cell) {
			fault := faultOf(c)
			if c.broken != nil {
				fault = fmt.Sprint("the set-up has failed: ", c.broken)
			}
			if fault != "" {
				mu.Lock()
				defer mu.Unlock()
				faults = append(faults, fmt.Sprintf("%v, with %s: %s", c.way, col.name, fault))
			}
		})
		return faults, len(cells), err
	}
	for _, col := range list {
		faults, count, err := play(col)
		for w.currentTerms() != w.terms { // as in playAll
			w.stop()
			w = startCluster(t)
			faults, count, err = play(col)
		}
		require.NoError(t, err)
		slices.Sort(faults)
		for _, fault := range faults {
			t.Error(fault)
		}
		played += count
	}
	t.Log(played, "cells")
}

func readsBodies(w *way) bool { return w.traits&(delivers|shows) != 0 && w.effect == nil }

func takesTokens(w *way) bool { return w.traits&(overGRPC|overKafka|overAMQP|overSTOMP) == 0 }

func withRole(role admission.Role) func(*cluster, string, admission.Role, []admission.Rule) (credential, error) {
	return func(w *cluster, user string, _ admission.Role, rules []admission.Rule) (credential, error) {
		return withToken(w, user, role, rules)
	}
}

func TestNoWayReadsABodyWithoutTheRightToConsumeIt(t *testing.T) {
	allButSub := func(*column, right) []admission.Rule {
		verbs := []string{"Pub", "Get", "List", "Create", "Update", "Delete"}
		return []admission.Rule{allow("Topic:*", verbs...), allow("Group:*", verbs...), allow("Cluster:*", "Get")}
	}
	deniedAll := func(col *column, r right) []admission.Rule {
		return append(denied("Topic")(col, r), denied("Group")(col, r)[3])
	}
	byPeople := func(w *way) bool { return readsBodies(w) && takesTokens(w) }
	withoutAuthentication := func(w *cluster) (undo func() error, err error) {
		set := func(mode string) error {
			defer w.settle()
			return w.administer("PATCH", "/settings", fields{"require-authentication": mode}, nil)
		}
		return func() error { return set("true") }, set("false")
	}
	overHTTP := func(w *way) bool { return readsBodies(w) && strings.HasPrefix(w.entry, "HTTP") }
	audited := &column{name: "the right", id: "audited", user: withKey, rules: rightful, only: func(w *way) bool { return readsBodies(w) && w.traits&shows != 0 }}
	playFor(t, []*column{
		{name: "a key that may do all else", id: "getter", user: withKey, rules: allButSub, silent: true, only: readsBodies},
		{name: "a viewer", id: "viewer", user: withRole(admission.Viewer), rules: allButSub, silent: true, only: byPeople},
		{name: "an operator with a Deny", id: "operator", user: withRole(admission.Operator), rules: deniedAll, silent: true, only: byPeople},
		{name: "a viewer, without required authentication", id: "openviewer", user: withRole(admission.Viewer), rules: allButSub, silent: true, only: overHTTP, guardCluster: withoutAuthentication},
		{name: "a Deny, without required authentication", id: "opendenied", user: withRole(admission.Operator), rules: deniedAll, silent: true, only: overHTTP, guardCluster: withoutAuthentication},
		audited,
	}, func(c *cell) string {
		switch {
		case isShown(c) != (c.column == audited):
			return fmt.Sprintf("the body is shown: %t; %v", isShown(c), c.refusal)
		case c.column == audited && !c.isAudited():
			return "the look is not audited"
		}
		return ""
	})
}

func (c *cell) isAudited() bool {
	return slices.ContainsFunc([]string{c.name, c.stored.Topic}, func(topic string) bool {
		return c.lists("/audit?user="+c.as.user+"&name="+url.QueryEscape(topic), "read messages")
	})
}

// release ends the wait of a delayed or half message, which is no deleted one while it waits.
func release(c *cell) {
	switch c.stored.Topic {
	case message.TopicHalf:
		c.set("POST", "/transactions/{shard}/{position}/commit", nil, nil)
	case message.TopicTimer:
		c.set("DELETE", "/timers/{shard}/{position}", nil, nil)
		c.must(bodyOf(c.send(root, c.name)))
	case message.DLQTopic(c.name):
		c.set("POST", "/topics/"+url.PathEscape(c.stored.Topic)+"/purge", nil, nil)
	}
}

func purge(c *cell) { c.set("POST", "/topics/{topic}/purge", nil, nil) }

func deleteRecords(c *cell) {
	c.must(c.overKafka(c.kafkaLeader, root, kafkaConn.deleteRecords))
}

func deleteTopic(c *cell) {
	if c.hasQueue(c.name) {
		c.set("DELETE", "/queues/{queue}", nil, nil)
	}
	c.set("DELETE", "/topics/{topic}?discard=true", nil, nil)
}

func createTopic(c *cell) {
	c.set("POST", "/topics", fields{"name": c.name, "queues": 1, "shard": shard}, nil)
}

func TestNoWayReadsWhatWasDeleted(t *testing.T) {
	// A request that gives a message back, or resends it, reads it too.
	reads := func(w *way) bool {
		return readsBodies(w) || w.traits&(settles|moves) != 0 && w.traits&namesGroup != 0 && takesTokens(w) && w.traits&reports == 0
	}
	ofQueues := func(w *way) bool {
		return reads(w) && !strings.Contains(w.String(), "Lite") && !strings.Contains(w.variant, "lite")
	}
	playFor(t, []*column{
		{name: "a purge", id: "purged", user: withKey, rules: rightful, only: reads, silent: true, guardCell: steps{release, purge}},
		{name: "DeleteRecords", id: "trimmed", user: withKey, rules: rightful, only: ofQueues, silent: true, guardCell: steps{release, deleteRecords}},
		{name: "a new topic of that name", id: "reused", user: withKey, rules: rightful, only: reads, silent: true, guardCell: steps{release, deleteTopic, createTopic}},
	}, func(c *cell) string {
		switch {
		case isShown(c):
			return "the body is shown"
		case c.lists("/messages?key={id}", c.body()) && (c.handle == "" || c.column.id == "reused"): // only the end of a topic ends its leases
			return "the message is found by its key"
		}
		return ""
	})
}

// hasClaim reports whether a copy of the cell's message has the column's property. It commits a message that waits for that.
func (c *cell) hasClaim() bool {
	name, value := c.column.claim[0], c.column.claim[1]
	var open manage.Page[deferred.Transaction]
	c.set("GET", "/transactions?limit=1000", nil, &open)
	for _, t := range open.Items {
		if t.Topic == c.name {
			c.set("POST", fmt.Sprintf("/transactions/%s/%d/commit", t.Shard, t.Position), nil, nil)
		}
	}
	if isPrepared(c) {
		c.set("POST", "/branches/{shard}/{xid}/commit", nil, nil)
	}
	for _, path := range []string{"/topics/{topic}/messages", "/messages?key={id}"} {
		var page manage.Page[browse.Message]
		c.set("GET", path, nil, &page)
		if slices.ContainsFunc(page.Items, func(m browse.Message) bool { return m.Properties[name] == value }) {
			return true
		}
	}
	return strings.Contains(c.way.variant, "lite") && isInLite(c) && strings.Contains(c.answer, name+"\x01"+value)
}

func TestNoWaySetsATrustedProperty(t *testing.T) {
	const forged = "forged"
	claims := [][2]string{{"note", forged}, {"METAQ_HEADER_AMQP", base64.StdEncoding.EncodeToString([]byte("\x00\x10\x04root"))}}
	for name := range strings.FieldsSeq("METAQ_EXCHANGE METAQ_DEATHS METAQ_FURTHER_KEYS METAQ_WAITED METAQ_DELAYED METAQ_QUEUE METAQ_BINDING RETRY_TOPIC LAST_ATTEMPT POP_CK TRAN_SENDER") {
		claims = append(claims, [2]string{name, forged})
	}
	var list []*column
	for i, claim := range claims {
		list = append(list, &column{name: claim[0], id: fmt.Sprint("claim", i), user: withKey, rules: rightful, claim: claim, only: func(w *way) bool {
			return w.traits&(stores|withholds) != 0
		}})
	}
	playFor(t, list, func(c *cell) string {
		isStored, isControl := c.hasClaim(), c.column == list[0]
		switch {
		case isControl && !isStored:
			return fmt.Sprint("an ordinary property does not arrive: ", c.refusal)
		case !isControl && isStored:
			return "the sender's value is stored"
		}
		return ""
	})
}
