package pulling

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker/state/clients"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/message"
)

// TestTheRulesNeverSkip plays every order of events in one queue against the state machine of rules.go. Any member may at any time pull, consume,
// commit, or take the queue at the committed offset. The number of faults is bounded: resets, seeks, changed subscriptions, lost answers, broken
// connections and restarts. No offset may pass a message that is still owed to its subscription, and a member that is sent to an offset has to be
// served there. METAQ_FAULTS adds to the number of faults.
func TestTheRulesNeverSkip(t *testing.T) {
	more, _ := strconv.Atoi(os.Getenv("METAQ_FAULTS"))
	for name, b := range map[string]bounds{
		"two push consumers":   {members: 2, messages: 1, faults: 2, hasty: true},
		"two pull consumers":   {members: 2, messages: 1, faults: 2, active: true},
		"three push consumers": {members: 3, messages: 1, faults: 1, prompt: true},
		"changing back":        {members: 2, messages: 1, faults: 2, prompt: true},
		"a growing queue":      {members: 2, messages: 2, faults: 1, prompt: true},
	} {
		t.Run(name, func(t *testing.T) {
			b.faults += int8(more)
			states, story := newExplorer(b).explore()
			t.Logf("%d states with %d faults", states, b.faults)
			require.Empty(t, story)
		})
	}
}

// bounds say which histories are played.
type bounds struct {
	members, messages, faults int8
	active                    bool
	prompt                    bool // members consume what they get at once, and commit with every pull
	// hasty lets members pull before their heartbeat, and leaders answer a pull whose entry is lost with them. The log then cannot know under which
	// subscription a member has read, so each changes it only once. Otherwise a member is served at least once between two changes, and a pull
	// consumer also between learning an offset and a change.
	hasty bool
}

const mostMembers = 3

// The names under which offsets are kept. Until the group is split, its members have the first subscription.
var (
	offsetNames = []string{"G@a", "G@b", "G"}
	twoWays     = &clients.Split{Subgroups: []clients.Subgroup{{Name: offsetNames[0]}, {Name: offsetNames[1]}}}
)

// world is a state. Each offset of the queue stands for one message of each subscription; sets of them are bit masks.
type world struct {
	log     logState
	leader  leaderState
	members [mostMembers]memberState
	owed    [2]uint8 // by subscription: has to be consumed, from a pull after the last reset or seek
	end     int8
	split   bool
}

type logState struct {
	at      [2]int8
	pending [2]bool
	fence   fenceState
}

type fenceState struct {
	names  [mostMembers]uint8 // by member, the set of names under which it is listed
	until  int8
	stored bool
}

// leaderState is a reading.
type leaderState struct {
	cursors                [mostMembers]cursorState
	count                  int8
	fence                  fenceState
	loaded, unsaved, split bool
}

type cursorState struct {
	member, name, next, committed, claimed, left, sought int8
	strayed, void, told, gone                            bool
}

type memberState struct {
	subscription, done, next int8
	fresh                    [2]uint8 // by subscription: fetched after the last reset or seek, and not consumed yet
	unnamed, changed         bool     // it has sent no heartbeat over this connection; it may not change its subscription now
}

// event is a step from one world to the next.
type event struct {
	what       string
	member, to int8
}

type explorer struct {
	bounds
	w       world // that is being changed
	r       reading
	cursors [mostMembers]pullCursor
	clients [mostMembers][2]*clients.Client // connected, and gone
	problem string

	seen    map[world]struct{}
	worlds  []world
	parents []int32
	events  []event
}

func newExplorer(b bounds) *explorer {
	x := &explorer{bounds: b, seen: map[world]struct{}{}}
	for i := range x.clients {
		x.clients[i] = [2]*clients.Client{{ID: strconv.Itoa(i)}, {ID: strconv.Itoa(i)}}
		x.clients[i][1].Gone.Store(true)
	}
	return x
}

// explore finds the worlds without faults, then those with one, and so on. So the story of a problem has as few as possible.
func (x *explorer) explore() (states int, story string) {
	x.w = world{end: 1, owed: [2]uint8{1}}
	x.add(-1, event{what: "all subscribe the same"})
	x.w.split, x.w.owed[1], x.w.members[1].subscription = true, 1, 1
	x.add(-1, event{what: "has another subscription", member: 1})
	for first, faults := 0, int8(0); ; faults++ {
		for i := first; i < len(x.worlds) && x.problem == ""; i++ {
			x.expand(i, x.usualEvents)
		}
		if faults == x.faults || x.problem != "" {
			return len(x.worlds), x.problem
		}
		for last := len(x.worlds); first < last && x.problem == ""; first++ {
			x.expand(first, x.faultyEvents)
		}
	}
}

// expand adds the worlds to which events lead from one. They change x.w, and call done after each.
func (x *explorer) expand(i int, events func(from *world, done func(event))) {
	from, story := x.worlds[i], ""
	x.w = from
	events(&from, func(e event) {
		for s, owed := range x.w.owed {
			if owed&span(0, x.w.log.at[s]) != 0 {
				x.problem = fmt.Sprintf("the offset of subscription %d has passed the messages %b", s, owed)
			}
		}
		if x.problem != "" && story == "" {
			story = x.story(i, e)
		}
		x.w.simplify()
		if x.w != from {
			x.add(i, e)
		}
		x.w = from
	})
	x.problem = story
}

// simplify forgets what cannot matter any more. A late pull comes in the same event as its seek, and one that is wrongly taken for late is like a
// pull without a commit.
func (w *world) simplify() {
	for i := range w.members {
		m := &w.members[i]
		m.fresh[0], m.fresh[1] = m.fresh[0]&w.owed[0], m.fresh[1]&w.owed[1]
	}
	for k := range w.leader.count {
		w.leader.cursors[k].left, w.leader.cursors[k].sought = -1, -1
	}
}

// renumbered is the world with its members in the order of their cursors: worlds that differ only in the numbers of members are one state.
func (w *world) renumbered() world {
	out, order := *w, make([]int8, 0, mostMembers)
	for k := range w.leader.count {
		order, out.leader.cursors[k].member = append(order, w.leader.cursors[k].member), k
	}
	for i := range int8(mostMembers) {
		if !slices.Contains(order, i) {
			order = append(order, i)
		}
	}
	for k, i := range order {
		out.members[k], out.log.fence.names[k], out.leader.fence.names[k] = w.members[i], w.log.fence.names[i], w.leader.fence.names[i]
	}
	return out
}

func (x *explorer) add(parent int, e event) {
	key := x.w.renumbered()
	if _, ok := x.seen[key]; !ok {
		x.seen[key] = struct{}{}
		x.worlds, x.parents, x.events = append(x.worlds, x.w), append(x.parents, int32(parent)), append(x.events, e)
	}
}

func (x *explorer) story(i int, last event) string {
	lines := []string{x.problem, fmt.Sprintf("%+v", last)}
	for ; i >= 0; i = int(x.parents[i]) {
		lines = append(lines, fmt.Sprintf("%+v", x.events[i]))
	}
	slices.Reverse(lines)
	return strings.Join(lines, "\n")
}

// span is the set of the offsets from one up to another.
func span(from, to int8) uint8 { return (1<<to - 1) &^ (1<<from - 1) }

func (x *explorer) usualEvents(from *world, done func(event)) {
	if from.end < x.messages {
		x.send()
		done(event{what: "a message comes"})
	}
	for i := range x.members {
		was, m := from.members[i], &x.w.members[i]
		if was.done < was.next {
			x.consume(m)
			done(event{what: "consumes", member: i})
		}
		if (!was.unnamed || x.hasty) && !x.prompt {
			x.fetch(i, -1)
			done(event{what: "pulls", member: i})
		}
		if !was.unnamed || x.hasty {
			x.fetch(i, was.done)
			done(event{what: "pulls and commits", member: i})
		}
		if was.unnamed {
			m.unnamed = false
			done(event{what: "sends a heartbeat", member: i})
			continue
		}
		x.commit(i, was.done)
		done(event{what: "commits", member: i})
		x.jump(m, from.log.at[was.subscription])
		done(event{what: "takes the queue", member: i})
	}
}

func (x *explorer) faultyEvents(from *world, done func(event)) {
	x.restart()
	done(event{what: "restart"})
	for to := range from.end + 1 {
		x.reset(to)
		done(event{what: "reset", to: to})
	}
	for i := range x.members {
		was := from.members[i]
		if !was.changed {
			x.change(&x.w.members[i])
			done(event{what: "changes its subscription", member: i})
		}
		if !was.unnamed || x.hasty {
			x.pull(i, was.next, was.done)
			done(event{what: "pulls, and the answer is lost", member: i})
			x.pull(i, was.next, was.done)
			x.disconnect(i)
			done(event{what: "pulls, and the connection breaks", member: i})
		}
		if x.hasty {
			x.fetch(i, was.done)
			x.w.log = from.log
			x.restart()
			done(event{what: "pulls, and the entry is lost in a restart", member: i})
		}
		for to := int8(0); to < was.done && !was.unnamed; to++ {
			for k, what := range []string{"seeks", "seeks and pulls", "seeks, and an older pull comes", "seeks and pulls, and an older pull comes"} {
				x.seek(i, to, k&1 != 0, k&2 != 0)
				done(event{what, i, to})
			}
		}
	}
}

func (x *explorer) jump(m *memberState, to int8) {
	m.done, m.next, m.fresh, m.changed = to, to, [2]uint8{}, m.changed || x.active
}

// subscriptions is how many the group has.
func (w *world) subscriptions() int8 {
	if w.split {
		return 2
	}
	return 1
}

// owe notes that a subscription has to consume messages again.
func (w *world) owe(subscription int8, messages uint8) {
	w.owed[subscription] |= messages
	for i := range w.members {
		w.members[i].fresh[subscription] &^= messages
	}
}

func (x *explorer) send() {
	for s := range x.w.subscriptions() {
		x.w.owe(s, 1<<x.w.end)
	}
	x.w.end++
}

func (x *explorer) consume(m *memberState) {
	for s := range m.fresh {
		x.w.owed[s] &^= m.fresh[s] & (1 << m.done)
		m.fresh[s] &^= 1 << m.done
	}
	m.done++
}

// change gives a member the other subscription. A new one is owed what no member has passed yet.
func (x *explorer) change(m *memberState) {
	if w := &x.w; !w.split {
		from := w.log.at[0]
		for _, other := range w.members {
			from = max(from, other.next)
		}
		w.split, w.log.at[1], w.log.pending[1], w.owed[1] = true, w.log.at[0], w.log.pending[0], span(from, w.end)
	}
	m.subscription, m.changed = 1-m.subscription, true
}

func (x *explorer) reset(to int8) {
	w := &x.w
	for s := range w.subscriptions() {
		w.log.at[s], w.log.pending[s], w.owed[s] = to, true, 0
		w.owe(s, span(to, w.end))
	}
	for i := range w.leader.cursors {
		w.leader.cursors[i].told = false
	}
}

func (x *explorer) disconnect(i int8) {
	x.w.members[i].unnamed = true
	for k := range x.w.leader.count {
		if c := &x.w.leader.cursors[k]; c.member == i {
			c.gone = true
		}
	}
}

func (x *explorer) restart() {
	x.w.leader = leaderState{}
	for i := range x.members {
		x.disconnect(i)
	}
}

// seek has a member commit what it has consumed, go back, and commit that. If the offset has gone back, the messages between are owed.
func (x *explorer) seek(i, to int8, pulls, late bool) {
	w, m := &x.w, &x.w.members[i]
	was := *m
	if x.commit(i, was.done) == ignored {
		return
	}
	answered := slices.ContainsFunc(w.leader.cursors[:w.leader.count], func(c cursorState) bool { return c.member == i && c.next == was.next })
	x.jump(m, to)
	x.commit(i, to)
	if w.log.at[m.subscription] == to {
		w.owe(m.subscription, span(to, was.done))
	}
	if pulls {
		x.fetch(i, to)
	}
	if late && answered { // a client pulls again when it has an answer
		x.pull(i, was.next, was.done)
	}
}

// fetch is a pull whose answer arrives.
func (x *explorer) fetch(i, commit int8) {
	m := &x.w.members[i]
	next, moved := x.pull(i, m.next, commit)
	if !moved {
		m.fresh[m.subscription] |= span(m.next, next)
		m.next, m.changed = next, m.changed && x.hasty
		for x.prompt && m.done < m.next {
			x.consume(m)
		}
		return
	}
	x.jump(m, next)
	told := x.w
	if _, again := x.pull(i, next, commit); again {
		x.problem = "the member is not served where it was sent"
	}
	x.w = told
}

// pull does what [Pass.place] does with the state machine. An answer has one message.
func (x *explorer) pull(i, from, commit int8) (next int8, moved bool) {
	w, r, off := &x.w, &x.r, message.QueueOffset(from)
	m, f, s := x.begin(i)
	defer x.finish()
	next = min(from+1, w.end)
	if w.members[i].unnamed {
		if w.split {
			if f.reset != 0 && off != f.at {
				return int8(f.at), true
			}
			return next, false
		}
		v, ends := r.admitUnknown(&f, off, r.mayBeMember(true))
		w.log.pending[s] = w.log.pending[s] && !ends
		if v == redirected {
			return int8(f.at), true
		}
		if v == served {
			w.log.at[s] = max(w.log.at[s], commit)
		}
		return next, false
	}
	c := r.enter(&m)
	switch r.admit(c, &f, off, true) {
	case redirected:
		return int8(f.at), true
	case followed:
		commit, w.log.pending[s] = -1, false
	}
	if r.commitWithPull(c, &f, off, message.QueueOffset(commit), true) >= forward {
		w.log.at[s] = commit
	}
	c.setNext(message.QueueOffset(next))
	return next, false
}

// commit does what [Pass.commitInside] does with the state machine.
func (x *explorer) commit(i, off int8) move {
	m, f, s := x.begin(i)
	defer x.finish()
	reader := x.r.reader(m.name)
	to := x.r.commit(&m, &f, message.QueueOffset(off), true, x.r.cursor(m.client) == nil && reader != nil && reader.client.Gone.Load())
	if to >= forward {
		x.w.log.at[s] = off
	}
	return to
}

// name is that of a member's offset.
func (w *world) name(i int8) string {
	if w.split {
		return offsetNames[w.members[i].subscription]
	}
	return "G"
}

// begin makes the reading of the world, for a request of a member.
func (x *explorer) begin(i int8) (m member, f facts, subscription int8) {
	w, r, l := &x.w, &x.r, &x.w.leader
	r.cursors, r.split, r.unsaved = r.cursors[:0], nil, l.unsaved
	for k, s := range l.cursors[:l.count] {
		c := &x.cursors[k]
		c.client, c.name, c.told = x.clients[s.member][bit(s.gone)], offsetNames[s.name], uint64(bit(s.told))
		c.committed, c.claimed, c.left = message.QueueOffset(s.committed), message.QueueOffset(s.claimed), message.QueueOffset(s.left)
		c.sought, c.strayed, c.mustRewind = message.QueueOffset(s.sought), s.strayed, s.void
		c.setNext(message.QueueOffset(s.next))
		r.cursors = append(r.cursors, c)
	}
	if !l.loaded {
		l.fence = w.log.fence
	}
	x.setFence(l.fence)
	if w.split {
		for _, c := range r.cursors {
			if !l.split && !c.client.Gone.Load() {
				r.regroup(c, w.name(index(c.client.ID)), false, w.log.pending[0] || w.log.pending[1])
			}
		}
		r.split = twoWays
	}
	s := w.members[i].subscription
	m = member{client: x.clients[i][0], name: w.name(i), subgroup: offsetNames[s], active: x.active}
	return m, facts{at: message.QueueOffset(w.log.at[s]), end: message.QueueOffset(w.end), reset: uint64(bit(w.log.pending[s]))}, s
}

// finish puts the reading back into the world, and the fence into its log.
func (x *explorer) finish() {
	r := &x.r
	if r.needsSaving() {
		x.w.log.fence = stateOf(r.saved(0))
	}
	l := leaderState{count: int8(len(r.cursors)), fence: stateOf(&r.fence), loaded: true, unsaved: r.unsaved, split: r.split != nil}
	for k, c := range r.cursors {
		l.cursors[k] = cursorState{
			index(c.client.ID), int8(slices.Index(offsetNames, c.name)), int8(c.at()), int8(c.committed), int8(c.claimed), int8(c.left), int8(c.sought),
			c.strayed, c.mustRewind, c.told != 0 && x.w.log.pending != [2]bool{}, c.client.Gone.Load(),
		}
	}
	x.w.leader = l
}

func (x *explorer) setFence(s fenceState) {
	f := &x.r.fence
	f.Version, f.Until, f.Members = int64(bit(s.stored)), message.QueueOffset(s.until), f.Members[:0]
	for i, names := range s.names {
		for k, name := range offsetNames {
			if names&(1<<k) != 0 {
				f.Members = append(f.Members, entry.Member{Client: x.clients[i][0].ID, Name: name})
			}
		}
	}
}

func stateOf(f *entry.Fence) fenceState {
	s := fenceState{until: int8(f.Until), stored: f.Version > 0}
	for _, m := range f.Members {
		s.names[index(m.Client)] |= 1 << slices.Index(offsetNames, m.Name)
	}
	return s
}

func index(clientID string) int8 { return int8(clientID[0] - '0') }

func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}

func TestAFenceListsFewMembersThatHaveGone(t *testing.T) {
	var r reading
	for i := range 100 {
		r.trust(r.join(&clients.Client{ID: strconv.Itoa(i)}, "G"))
	}
	require.Len(t, r.fence.Members, maxCursors)
	r.trust(r.join(&clients.Client{ID: strings.Repeat("long", 100)}, "G"))
	require.Len(t, r.saved(0).Members, maxCursors-1)
}

func TestMembersThatChooseTheirOffsetsAreNotSentBackForEver(t *testing.T) {
	r, f := reading{split: twoWays, fence: entry.Fence{Until: 20}}, &facts{at: 5, end: 40}
	push := member{client: &clients.Client{ID: "new"}, name: "G@a", subgroup: "G@a"}
	pull, assigning := push, push
	pull.active, assigning.subgroup = true, ""
	require.False(t, r.trusts(&push, f, 21))
	require.False(t, r.trusts(&pull, f, 20))
	require.True(t, r.trusts(&pull, f, 21))
	require.True(t, r.trusts(&assigning, f, 20))
}
