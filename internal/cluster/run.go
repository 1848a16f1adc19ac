package cluster

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/metaqio/metaq/internal/base/period"
	"github.com/metaqio/metaq/internal/cluster/wire"
)

// These are the intervals at which other nodes are polled for their states: while this node is not settled, and otherwise.
const urgentSurvey, routineSurvey = 250 * time.Millisecond, 10 * time.Second

// maxConcurrentPolls bounds the number of nodes that are polled at a time. An answer lists all members, so a routine survey polls even
// fewer nodes in a larger cluster.
const maxConcurrentPolls = 8

// ErrRemoved ends the Run of a node that is no member any more.
var ErrRemoved = errors.New("this node was removed from its cluster. Its spool may have messages that the cluster lacks: run `metaq cluster salvage` on " +
	"its data folder before you delete that, or `metaq cluster rejoin` to join again")

// Run gets the node admitted, tracks the other nodes and logs their problems, until ctx ends. It can return [ErrRemoved], [ErrFenced],
// [ErrStranded] or [ErrTakeover].
func (n *Node) Run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(n.left.life, stop)()
	n.leave() // the node may have left its cluster while its replicas were being opened
	err := n.run(ctx)
	if n.left.life.Err() == nil {
		return err
	}
	return n.departureError()
}

func (n *Node) run(ctx context.Context) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	watching.Go(func() { n.watchLeader(ctx) })
	watching.Go(func() { n.watchReadiness(ctx) })
	watching.Go(func() { n.maintainLayout(ctx) })
	watching.Go(func() { n.watchFormer(ctx) })
	watching.Go(func() { n.stranded.Store(n.control.Run(ctx) != nil) }) // it never moves
	for surveyed := (time.Time{}); period.Sleep(ctx, urgentSurvey); {
		v := n.view.Load()
		if n.Stranded() {
			return ErrStranded
		}
		own := n.state()
		if err := n.recordAdmission(); err != nil {
			n.opts.Throttled.Warn("the list of nodes cannot be saved; it is tried again", "error", err)
		}
		if n.isSettled(own) && time.Since(surveyed) < routineSurvey {
			v.awaitNews(ctx)
			continue
		}
		if err := n.checkCluster(ctx); err != nil {
			return err
		}
		surveyed = time.Now()
	}
	return nil
}

func (s *state) serves() bool {
	return s.Leader != 0 && s.hasWantedRole(s.replicaState) && len(s.Outgoing) == 0 && !s.InDoubt
}

// watchLeader logs who leads.
func (n *Node) watchLeader(ctx context.Context) {
	for leader, v := uint64(0), n.view.Load(); v.awaitNews(ctx); {
		v = n.view.Load()
		own := n.control.state()
		if own.Leader == leader {
			continue
		}
		if leader = own.Leader; leader == 0 {
			n.opts.Log.Warn("the cluster has no leader: this node cannot serve until it reaches a majority")
		} else {
			m, _ := n.Member(leader)
			n.opts.Log.Info("the cluster has a leader", "leader", m.Address, "term", own.Term)
		}
	}
}

// isSettled reports whether this node serves, and knows all members.
func (n *Node) isSettled(own *state) bool {
	return own.serves() && len(n.Members()) == len(own.members())
}

// sampleOf picks the addresses for one survey. A node that is not settled also asks the leader.
func (n *Node) sampleOf(addresses []string, own *state) []string {
	if len(addresses) <= maxConcurrentPolls {
		return addresses
	}
	rand.Shuffle(len(addresses), func(i, j int) { addresses[i], addresses[j] = addresses[j], addresses[i] })
	if n.isSettled(own) {
		return addresses[:max(maxConcurrentPolls*maxConcurrentPolls/len(addresses), 1)]
	}
	addresses = addresses[:maxConcurrentPolls]
	if leader, known := n.Member(own.Leader); known && !slices.Contains(addresses, leader.Address) {
		addresses[0] = leader.Address
	}
	return addresses
}

// checkCluster polls the other nodes, and compares this node's membership with the leader's list of members.
func (n *Node) checkCluster(ctx context.Context) error {
	own := n.state()
	var addresses []string
	for _, m := range n.Members() {
		addresses = append(addresses, m.Address)
	}
	if !own.serves() { // its members may be long out of date
		addresses = n.allAddresses()
	}
	for _, s := range n.survey(ctx, n.sampleOf(slices.Compact(addresses), own)...) {
		if err := n.fence(&s); err != nil {
			return err
		}
		err := n.obstacle(&s)
		n.report(s.address, cmp.Or(err, s.checkGap(own), s.checkClock()))
		if err != nil {
			continue
		}
		n.saveLosses(s.Losses...)
		switch n.learn(s.Self, s.Known); {
		case !s.Leading || s.Term < own.Term:
		case s.cannotReach(own.Self.ID):
			n.introduce(ctx, &s)
		case own.hasWantedRole(s.replicaState):
		case !own.Admitted:
			n.requestAdmission(ctx, &s)
		case !slices.Contains(s.members(), own.Self.ID):
			return ErrRemoved
		}
	}
	return nil
}

// requestAdmission asks the leader for this node's next step towards becoming a voter.
func (n *Node) requestAdmission(ctx context.Context, leader *surveyResult) {
	own := n.state()
	if slices.Contains(leader.Learners, own.Self.ID) && own.InDoubt {
		n.opts.Throttled.Info("catching up", "position", own.Applied, "of", leader.Applied)
		return
	}
	n.introduce(ctx, leader)
}

// cannotReach reports whether a node lacks the address of a member. The log has only ids, and a crash may take an address that was just
// learnt.
func (s *state) cannotReach(id uint64) bool {
	_, known := s.Find(id)
	return !known && slices.Contains(s.members(), id)
}

// introduce tells the leader this node's address, and has it admitted as far as it can be.
func (n *Node) introduce(ctx context.Context, leader *surveyResult) {
	ctx, cancel := context.WithTimeout(ctx, wire.OpenTime)
	defer cancel()
	if err := n.peerAt(leader.address).Call(ctx, wire.Request{Op: wire.OpAdmit, Node: n.Self().Address}, new(string)); err != nil {
		n.opts.Throttled.Info("waiting to be admitted", "reason", err)
	}
}
