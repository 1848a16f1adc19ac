package access

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/shard"
)

func TestMain(m *testing.M) {
	cost.Memory = 8
	os.Exit(m.Run())
}

const phrase = "correct horse battery"

// rig is a service with the administrator root and the developer ada.
type rig struct {
	*Service
	t    *testing.T
	root *broker.Caller
	skew atomic.Int64
	pass func(time.Duration)
}

func from(ip string) *broker.Caller {
	return &broker.Caller{Identity: broker.Identity{Protocol: admission.HTTP, Addr: netip.AddrPortFrom(netip.MustParseAddr(ip), 1)}}
}

func newRig(t *testing.T) *rig {
	r := newEmptyRig(t, nil)
	r.populate()
	return r
}

// newEmptyRig is a rig without users. raise may be nil.
func newEmptyRig(t *testing.T, raise func(format int) error) *rig {
	r := &rig{t: t}
	b, _, err := broker.Open(broker.Options{
		Shard: shard.Options{FS: vfs.NewMem(), Dir: "shard", SegmentBytes: 1 << 20, RingBytes: 1 << 20}, Config: broker.Defaults(), Raise: raise,
		Now: func() time.Time { return time.Now().Add(time.Duration(r.skew.Load())) },
	})
	require.NoError(t, err)
	ended := make(chan error)
	go func() { ended <- b.Run(t.Context()) }()
	t.Cleanup(func() { <-ended; require.NoError(t, b.Close()) })
	r.pass = func(d time.Duration) { r.skew.Add(int64(d)); require.NoError(t, b.ClockSet(t.Context())) }
	r.Service = New(b, Options{Folder: t.TempDir()})
	return r
}

func (r *rig) populate() {
	t := r.t
	remote := from("192.0.2.1")
	require.NoError(t, r.Authenticate(remote, ""))
	r.refused(refusal.NoPermission)(r.Init(t.Context(), remote, "root"))
	r.refused(refusal.Conflict)(r.AddUser(t.Context(), r.as(""), NewUser{Name: "ada", Role: broker.Viewer}))
	password, err := r.Init(t.Context(), r.as(""), "Root")
	require.NoError(t, err)
	r.root = r.as(r.signIn("root", password))
	_, err = r.AddUser(t.Context(), r.root, NewUser{Name: "ada", Role: broker.Developer, Password: phrase, Email: "ada@example.com"})
	require.NoError(t, err)
}

func (r *rig) refused(want refusal.Reason) func(any, error) {
	return func(_ any, err error) {
		r.t.Helper()
		require.Error(r.t, err)
		require.Equal(r.t, want, refusal.Of(err).Reason, err.Error())
	}
}

func (r *rig) signIn(name, password string) string {
	r.t.Helper()
	s, err := r.SignIn(r.t.Context(), from("127.0.0.1"), name, password)
	require.NoError(r.t, err)
	return s.Secret
}

// as is the caller that a secret makes; one that is refused has no role.
func (r *rig) as(secret string) *broker.Caller {
	c := from("127.0.0.1")
	r.Authenticate(c, secret)
	return c
}

func TestAfterInitEverybodySignsIn(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	r.refused(refusal.Unauthenticated)(r.Users(r.as("")))
	r.refused(refusal.Conflict)(r.Init(ctx, r.as(""), "second"))
	r.refused(refusal.Unauthenticated)(r.SignIn(ctx, from("::1"), "nobody", ""))
	require.ErrorIs(t, r.Authenticate(from("::1"), newSecret("root")), errWrongSecret)

	ada := r.as(r.signIn(" ADA", phrase))
	r.refused(refusal.NoPermission)(r.UpdateUser(ctx, ada, "ada", UserChange{Role: new(broker.Administrator)}))
	r.refused(refusal.NoPermission)(r.SetPassword(ctx, ada, "root", "", ""))
	r.refused(refusal.NoPermission)(nil, r.SignOutEverywhere(ctx, ada, "root"))
	r.refused(refusal.InvalidParameter)(r.SetPassword(ctx, ada, "ada", "wrong", ""))
	for _, n := range []NewUser{
		{Name: "a<b>c", Role: broker.Viewer}, {Name: "-x", Role: broker.Viewer}, {Name: "x", Role: "king"}, {Name: "x", Role: broker.Viewer, Password: "short"},
		{Name: "x", Role: broker.Viewer, Email: "x@example.com\r\nBcc: y@example.com"},
	} {
		r.refused(refusal.InvalidParameter)(r.AddUser(ctx, r.root, n))
	}
}

func TestSessionsEnd(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	for name, end := range map[string]func(secret string){
		"sign-out":   func(s string) { r.SignOut(ctx, s) },
		"everywhere": func(string) { r.SignOutEverywhere(ctx, r.as(r.signIn("ada", phrase)), "ada") },
		"password":   func(s string) { r.SetPassword(ctx, r.as(s), "ada", phrase, phrase) },
		"time":       func(string) { r.pass(sessionTime + time.Minute) },
		"disabled": func(string) {
			r.UpdateUser(ctx, r.root, "ada", UserChange{Disabled: new(true)})
			r.refused(refusal.Unauthenticated)(r.SignIn(ctx, from("::1"), "ada", phrase))
			r.UpdateUser(ctx, r.root, "ada", UserChange{Disabled: new(false)})
		},
		"namesake": func(string) {
			r.RemoveUser(ctx, r.root, "ada")
			r.AddUser(ctx, r.root, NewUser{Name: "ada", Role: broker.Developer, Password: phrase})
		},
		"newer ones": func(string) {
			for range maxSessions {
				r.signIn("ada", phrase)
			}
		},
	} {
		secret := r.signIn("ada", phrase)
		require.Equal(t, broker.Developer, r.as(secret).Role, name)
		end(secret)
		require.Empty(t, r.as(secret).Role, name)
	}
}

func TestATokenNeverHasMoreThanItsUser(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	session := r.signIn("ada", phrase)
	ada := r.as(session)
	_, _, err := r.CreateToken(ctx, ada, NewToken{Name: "ci", Scope: broker.Operator})
	r.refused(refusal.NoPermission)(nil, err)
	token, secret, err := r.CreateToken(ctx, ada, NewToken{Name: "ci", Scope: broker.Developer})
	require.NoError(t, err)
	_, _, err = r.CreateToken(ctx, r.as(secret), NewToken{Name: "heir"})
	r.refused(refusal.NoPermission)(nil, err)
	for role, want := range map[broker.Role]broker.Role{broker.Operator: broker.Developer, broker.Viewer: broker.Viewer} {
		r.UpdateUser(ctx, r.root, "ada", UserChange{Role: &role})
		require.Equal(t, want, r.as(secret).Role)
	}

	events, _, _ := r.audit.List(audit.Query{})
	for _, hidden := range []string{secret, session, phrase} {
		require.NotContains(t, fmt.Sprintf("%s%v", r.records.Export("users"), events), hidden)
	}
	require.NotRegexp(t, "argon2|digest|ada@", fmt.Sprint(events))

	roots, looks, err := r.CreateToken(ctx, r.root, NewToken{Name: "dashboard"})
	require.NoError(t, err)
	r.refused(refusal.NotFound)(nil, r.RevokeToken(ctx, ada, roots.ID))
	r.refused(refusal.NoPermission)(nil, r.SignOutEverywhere(ctx, r.as(looks), "root"))
	require.NoError(t, r.RevokeToken(ctx, r.root, token.ID))
	require.Empty(t, r.as(secret).Role)
	r.pass((tokenDays + 1) * 24 * time.Hour)
	require.Empty(t, r.as(looks).Role)
}

func TestThereIsAlwaysAWayToAdminister(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	r.refused(refusal.Conflict)(nil, r.RemoveUser(ctx, r.root, "root"))
	r.refused(refusal.Conflict)(r.UpdateUser(ctx, r.root, "root", UserChange{Disabled: new(true)}))
	for range 5 {
		r.refused(refusal.Unauthenticated)(r.SignIn(ctx, r.as(""), "root", "forgotten"))
	}
	r.refused(refusal.Throttled)(r.SignIn(ctx, r.as(""), "root", "forgotten"))

	elsewhere, _, err := Prove(t.TempDir())
	require.NoError(t, err)
	r.refused(refusal.NoPermission)(r.Recover(ctx, r.as(""), "root", elsewhere))
	proof, _, err := Prove(r.opts.Folder)
	require.NoError(t, err)
	password, err := r.Recover(ctx, r.as(""), "root", proof)
	require.NoError(t, err)
	require.Equal(t, broker.Administrator, r.as(r.signIn("root", password)).Role)
	r.refused(refusal.NoPermission)(r.Recover(ctx, r.as(""), "root", proof))
}

func TestGuessingIsBoundedAndLocksNobodyOut(t *testing.T) {
	var g guessLimiter
	now := time.Now()
	passed := func(user, ip string, familiar bool) (n int) {
		for i := range 100 {
			fill := strings.NewReplacer("N", fmt.Sprint(i)).Replace
			if g.take(now, bucketsFor(fill(user), networkOf(netip.MustParseAddr(fill(ip))), familiar)) == nil {
				n++
			}
		}
		return n
	}
	require.Equal(t, 5, passed("ada", "2001:db8::N", false))
	require.Equal(t, 20, passed("userN", "192.0.2.1", false))
	require.Equal(t, 50, passed("bob", "198.51.100.N", false))
	require.Equal(t, 5, passed("bob", "192.0.2.2", true))
	now = now.Add(time.Minute)
	require.Equal(t, 1, passed("ada", "2001:db8::N", false))
	require.NoError(t, g.take(now.Add(10*time.Minute), nil))
	require.Empty(t, g.tokens)
}

func TestHashingIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, release := hasher{slots: make(chan struct{}, parallelHashes)}, make(chan struct{})
		defer close(release)
		var running atomic.Int32
		for range waitingHashes {
			go h.run(t.Context(), func() error { running.Add(1); <-release; return nil })
		}
		synctest.Wait()
		require.EqualValues(t, parallelHashes, running.Load())
		require.Equal(t, refusal.Throttled, refusal.Of(h.run(t.Context(), nil)).Reason)
	})
}
