package broker

import (
	"iter"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/config"
)

// maxWait bounds how long a request waits for messages.
const maxWait = 5 * time.Minute

// loginTime is how long a token or a session counts for a classic request that waits. Only the control shard can verify one.
const loginTime = 500 * time.Millisecond

// parked is the requests of one connection that wait for messages.
type parked struct{ list []waiter }

// waiter is one of them.
type waiter interface {
	seat() *place
	// end ends the wait, without an answer.
	end()
}

// place is where a waiter is, and whom it answers.
type place struct {
	loop   *Loop
	caller *Caller
	to     Reply
	among  *parked
	index  int
	mode   config.Authentication // in which the request came
	expiry time.Time             // after which its token or session has to be shown again; zero: it has none
}

func (p *place) seat() *place { return p }

// park remembers a waiter with its connection.
func (l *Loop) park(w waiter, c *Caller, to Reply) {
	among := l.parked[to.Conn]
	if among == nil {
		among = &parked{}
		l.parked[to.Conn] = among
	}
	*w.seat() = place{loop: l, caller: c, to: to, among: among, index: len(among.list), mode: l.Admission().Authentication}
	if c.Role != "" && c.Traits().ServesTools {
		w.seat().expiry = time.Now().Add(loginTime)
	}
	among.list = append(among.list, w)
}

// outdated says that the client may have valid credentials although the request has none any more: its signature was not verified in the mode in which
// it came, its key was revoked since, or its login may have ended. Such a request gets an empty answer instead of a refusal, and the client's next one is judged.
func (p *place) outdated() bool {
	state, id := p.loop.Admission(), &p.caller.Identity
	switch {
	case !state.Authenticates():
		return false
	case p.mode != state.Authentication, !p.expiry.IsZero() && time.Now().After(p.expiry):
		return true
	}
	return id.Key != "" && id.Key != admission.CertificateKey && admission.Authenticated(state, id) != nil
}

// readmit judges a request again that has waited. It ends the wait if the caller has lost the right to consume meanwhile.
func (p *place) readmit(group, topic []byte) (_ admission.AdmittedRead, ok bool) {
	admitted, err := p.loop.pass.tx.AdmitRead(&p.caller.Identity, group, topic)
	if err != nil {
		p.among.list[p.index].end()
		p.loop.b.finish(p.to, err)
	}
	return admitted, err == nil
}

// vacate undoes park.
func (p *place) vacate() {
	list, last := p.among.list, len(p.among.list)-1
	list[last].seat().index = p.index
	list[p.index], list[last] = list[last], nil
	p.among.list = list[:last]
}

// waiters walks those of a connection; the one at hand may be ended meanwhile.
func (l *Loop) waiters(conn Conn) iter.Seq2[int, waiter] {
	var list []waiter
	if among := l.parked[conn]; among != nil {
		list = among.list
	}
	return slices.Backward(list)
}

// visit calls f for each request of a caller that waits, in a pass of that request's Loop: each blocking call has its own.
func (l *Loop) visit(c *Caller, conn Conn, f func(waiter)) {
	if _, blocking := conn.(*call); blocking {
		l.after = append(l.after, func() { visitCalls(c, f) })
	}
	for _, w := range l.waiters(conn) {
		f(w)
	}
}

// Forget ends the requests of a connection that wait, without answers. It is to be called when the connection has ended.
func (l *Loop) Forget(conn Conn) {
	for _, w := range l.waiters(conn) {
		w.end()
	}
	delete(l.parked, conn)
	l.forgetHeld(conn)
}
