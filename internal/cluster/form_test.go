package cluster

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/metaqio/metaq/internal/cluster/handshake"
	"github.com/metaqio/metaq/internal/cluster/noderecord"
	"github.com/metaqio/metaq/internal/cluster/operator"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/internal/storage/view/queue"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// site is an address, and the node that is started there.
type site struct {
	*Node
	t       *testing.T
	ln      net.Listener
	address string
}

// sites are in the order of their addresses.
func sites(t *testing.T, n int) (list []*site) {
	for range n {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		t.Cleanup(func() { ln.Close() })
		list = append(list, &site{t: t, ln: ln, address: ln.Addr().String()})
	}
	slices.SortFunc(list, func(a, b *site) int { return strings.Compare(a.address, b.address) })
	return list
}

func (s *site) start(o Options, join ...*site) *site {
	for _, j := range join {
		o.Join = append(o.Join, j.address)
	}
	if o.Shared == nil {
		o.Shared = Shared{"ring-bytes": "1"}
	}
	if o.Record.Self.ID == 0 {
		o.Record.Self.ID = uint64(s.ln.Addr().(*net.TCPAddr).Port)
	}
	o.Format = cmp.Or(o.Format, oldestFormat)
	o.Log, o.Throttled = slog.New(slog.DiscardHandler), slog.New(slog.DiscardHandler)
	if o.Save == nil {
		o.Save = func(noderecord.Record) error { return nil }
	}
	s.Node = New(o)
	go func() {
		for c, err := s.ln.Accept(); err == nil; c, err = s.ln.Accept() {
			s.Accept(c)
		}
	}()
	s.t.Cleanup(func() { s.Close() })
	return s
}

func (s *site) form() error {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	r, err := s.Form(ctx)
	if err != nil {
		return err
	}
	sh, _, err := shard.Open(shard.Options{
		FS: vfs.NewMem(), Dir: "shard", ID: r.Self.ID, Voters: r.Founders, Send: s.Send, ExternalClock: true,
		Queues: queue.New(1 << 20), SegmentBytes: 1 << 20, RingBytes: 1 << 20,
	})
	require.NoError(s.t, err)
	s.t.Cleanup(func() { sh.Close() })
	return s.Attach(sh)
}

func three(t *testing.T) (a, b, c *site) {
	all := sites(t, 3)
	for _, s := range all {
		s.start(Options{}, all...)
	}
	for _, s := range all {
		require.NoError(t, s.form())
	}
	return all[0], all[1], all[2]
}

func TestEmptyNodesAllVoteFromTheStart(t *testing.T) {
	a, b, c := three(t)
	for _, s := range []*site{a, b, c} {
		require.Equal(t, []noderecord.Member{a.Self(), b.Self(), c.Self()}, s.Members())
		require.Equal(t, a.state().Cluster, s.state().Cluster)
		require.Len(t, s.state().Voters, 3)
	}
}

func TestTheNodeWithDataIsTheOnlyFounder(t *testing.T) {
	all := sites(t, 2)
	empty, full := all[0].start(Options{}, all...), all[1].start(Options{HasData: true}, all...)
	done, err := empty.enter(t.Context())
	require.NoError(t, err)
	require.False(t, done)
	require.NoError(t, full.form())
	require.NoError(t, empty.form())
	require.Equal(t, []uint64{full.Self().ID}, empty.state().Voters)
}

func TestNoClusterFormsUnlessAllAgree(t *testing.T) {
	for want, third := range map[string]func(all []*site){
		"does not answer":        func(all []*site) { all[2].start(Options{}, all...).Close() },
		"secrets differ":         func(all []*site) { all[2].start(Options{Secret: handshake.NewSecret()}, all...) },
		"ring-bytes is 2, not 1": func(all []*site) { all[2].start(Options{Shared: Shared{"ring-bytes": "2"}}, all...) },
		"release older than":     func(all []*site) { all[2].start(Options{Format: 5}, all...) },
		"its join is":            func(all []*site) { all[2].start(Options{}, all[1:]...) },
	} {
		all := sites(t, 3)
		first := all[0].start(Options{}, all...)
		all[1].start(Options{}, all...)
		third(all)
		for tries := 0; !strings.Contains(first.problems[all[2].address], want); tries++ { // a slow answer is another problem
			require.Less(t, tries, 30, "%q is not in %v", want, first.problems)
			done, err := first.enter(t.Context())
			require.NoError(t, err)
			require.False(t, done)
		}
	}
}

func TestWhatWaitingCannotMendIsRefused(t *testing.T) {
	a, b, c := three(t)
	copied := Options{Record: b.state().Record, HasData: true}
	for want, start := range map[string]func(s, other *site){
		"has data of its own":    func(s, _ *site) { s.start(Options{HasData: true}, a, s) },
		"ring-bytes is 1, not 2": func(s, _ *site) { s.start(Options{Shared: Shared{"ring-bytes": "2"}}, a, s) },
		"leads to this node":     func(s, _ *site) { s.start(Options{}, a, b, c) },
		"are the same node":      func(s, _ *site) { s.start(Options{}, s, s) },
		"is another process":     func(s, _ *site) { s.start(copied, a, b, s) },
		"--join does not name":   func(s, _ *site) { s.start(copied, a, c, s) },
		"holds no such shard":    func(s, _ *site) { s.start(Options{Record: copied.Record, Shared: Shared{"shard": "other"}}, a, b, c) },
		"id cannot be used twice": func(s, _ *site) {
			s.start(Options{Record: noderecord.Record{Self: noderecord.Member{ID: b.Self().ID}}}, a, s)
		},
		"both have data":     func(s, o *site) { s.start(Options{HasData: true}, s, o.start(Options{HasData: true}, s, o)) },
		"copies of one data": func(s, o *site) { s.start(Options{Record: o.start(Options{}, s, o).state().Record}, s, o) },
	} {
		two := sites(t, 2)
		start(two[0], two[1])
		before := two[0].state().Record
		require.ErrorContains(t, two[0].form(), want)
		require.Equal(t, before, two[0].state().Record)
	}
	stranger := surveyResult{state: state{Record: noderecord.Record{Cluster: "other"}}}
	require.ErrorIs(t, a.obstacle(&stranger), errForeign)
	_, err := a.adopt(a.address, []surveyResult{{state: *b.state()}, stranger})
	require.ErrorContains(t, err, "different clusters")
}

func TestANodeOfTheClusterThatWasGivenUpKeepsNobodyFromJoining(t *testing.T) {
	a, b, _ := three(t)
	old, recovered := surveyResult{state: *a.state()}, surveyResult{state: *b.state()}
	recovered.Secede(nil)
	empty := sites(t, 1)[0].start(Options{})
	done, err := empty.adopt(empty.address, []surveyResult{old, recovered})
	require.NoError(t, err)
	require.True(t, done)
	require.Equal(t, recovered.Cluster, empty.state().Cluster)
}

func TestClocksThatAreApartAreNamed(t *testing.T) {
	begun := time.Now()
	for clock, want := range map[time.Duration]string{0: "<nil>", time.Minute: "<nil>", -3 * time.Minute: "3m0s apart", 4 * time.Minute: "3m0s apart"} {
		s := surveyResult{skew: skew(begun, begun.Add(clock), begun.Add(time.Minute))}
		require.Contains(t, fmt.Sprint(s.checkClock()), want)
	}
}

func TestNobodyWaitsForAVoteWhileANodeIsDown(t *testing.T) {
	a, _, c := three(t)
	require.NoError(t, c.ln.Close())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	a.AwaitReady(ctx)
	require.NoError(t, ctx.Err())
}

func TestANodeWithAnOldLayoutReportsAllShards(t *testing.T) {
	current := placement.Layout{}.Grow("broker-a", 3)
	current.Version = 1
	all := sites(t, 3)
	behind := all[0].start(Options{Shard: "broker-a"}, all...)
	for _, s := range all[1:] {
		s.start(Options{Shard: "broker-a", Layout: func() placement.Layout { return current }}, all...)
	}
	for _, s := range all {
		require.NoError(t, s.form())
	}
	status, err := operator.Client{Address: behind.address}.Status(t.Context())
	require.NoError(t, err)
	require.Len(t, status.Shards, 3)
}

func TestADamagedReplicaWithoutALeaderIsKeptForAnotherAttempt(t *testing.T) {
	a, _, _ := three(t)
	o := shard.Options{FS: vfs.NewMem(), Dir: "shard"}
	require.NoError(t, shard.RestoreVote(o, 1, shard.ErrNeedsVote))
	err := a.Mend(t.Context(), "", o, shard.ErrNeedsSnapshot)
	require.ErrorIs(t, err, shard.ErrNeedsSnapshot)
	require.ErrorContains(t, err, "waits until another node leads")
	require.False(t, shard.Discarded(o))
}

func TestAClusterSurvivesNothingBeforeItsShardsAreFounded(t *testing.T) {
	a, b, c := three(t)
	for _, s := range []*site{a, b, c} {
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- s.control.shard.Load().Run(ctx) }()
		defer func() { stop(); <-ended }()
	}
	require.Eventually(t, func() bool { return strings.HasPrefix(a.Status(t.Context()).Summary, "3 of 3") }, time.Minute, 20*time.Millisecond)
	require.Zero(t, a.Status(t.Context()).Survives)
}

// zone answers for any name.
type zone struct{ targets, ips []string }

func (z *zone) LookupHost(context.Context, string) ([]string, error) { return z.ips, nil }

func (z *zone) LookupSRV(context.Context, string, string, string) (_ string, records []*net.SRV, err error) {
	for _, target := range z.targets {
		records = append(records, &net.SRV{Target: target + ".", Port: 1}, &net.SRV{Target: target + ".", Port: 2})
	}
	return "", records, nil
}

func TestNodesFindEachOtherByOneName(t *testing.T) {
	all, z := sites(t, 3), &zone{targets: []string{"pod0", "pod1"}, ips: []string{"127.0.0.9"}}
	o := Options{Join: []string{"metaq:7"}, Nodes: 3, Resolver: z, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, all[strings.TrimPrefix(address, "pod")[0]-'0'].address)
	}}
	for _, s := range all {
		require.ErrorContains(t, s.start(o).discover(t.Context()), "waits for 3 (join-nodes)")
	}
	for _, s := range all {
		done, err := s.enter(t.Context())
		require.NoError(t, err)
		require.False(t, done, "two agree, and the third is not named yet")
	}
	z.targets = append(z.targets, "pod2")
	for _, s := range all {
		require.NoError(t, s.discover(t.Context()))
	}
	for i, s := range all {
		require.NoError(t, s.form())
		require.Equal(t, z.targets[i]+":7", s.Self().Address)
		require.Len(t, s.state().Voters, 3)
		require.Equal(t, 3, s.state().FirstShards)
	}

	*z = zone{ips: []string{"127.0.0.3", "::1", "127.0.0.2", "127.0.0.1"}}
	n := New(o)
	defer n.Close()
	require.NoError(t, n.discover(t.Context()))
	require.Equal(t, []string{"127.0.0.1:7", "127.0.0.2:7", "127.0.0.3:7"}, n.joinAddresses())
}
