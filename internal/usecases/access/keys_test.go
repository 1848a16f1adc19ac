package access

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/shard"
)

// withKey is the caller that a key makes; nil if the key is refused.
func (r *rig) withKey(user, secret string) *broker.Caller {
	c := from("192.0.2.9")
	c.Protocol = admission.HTTP
	if r.broker.AuthenticateSecret(c, user, secret) != nil {
		return nil
	}
	return c
}

func (r *rig) resources(user string) (list []string) {
	all, err := r.Rules(r.root, user)
	require.NoError(r.t, err)
	for _, u := range all {
		for _, rule := range u.Rules {
			list = append(list, fmt.Sprint(rule.Policy, " ", rule.Resource, " ", rule.Actions))
		}
	}
	return list
}

func allow(resource string, actions ...string) Rule {
	return Rule{Resource: resource, Actions: actions}
}

func TestAnOwnerRotatesTheKeysOfAService(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	ada := r.as(r.signIn("ada", phrase))
	first, err := r.AddService(ctx, ada, NewService{Name: "Shop"})
	require.NoError(t, err)
	shop, _ := r.Lookup("shop")
	require.Equal(t, "ada", shop.Owner)
	r.refused(refusal.Conflict)(r.CreateKey(ctx, ada, "shop", first.Secret))
	r.refused(refusal.InvalidParameter)(r.CreateKey(ctx, ada, "shop", "two\nlines"))
	second, err := r.CreateKey(ctx, ada, "shop", phrase)
	require.NoError(t, err)
	require.Empty(t, second.Secret, "a given secret is not sent back")
	r.refused(refusal.Conflict)(r.CreateKey(ctx, ada, "shop", ""))
	require.Equal(t, first.ID, r.withKey("shop", first.Secret).Key)

	require.NoError(t, r.RevokeKey(ctx, ada, "shop", first.ID))
	r.refused(refusal.NotFound)(nil, r.RevokeKey(ctx, ada, "shop", first.ID))
	require.Nil(t, r.withKey("shop", first.Secret))
	keys, err := r.Keys(ada, "")
	require.NoError(t, err)
	require.Equal(t, []Key{second.Key}, keys)

	r.refused(refusal.InvalidParameter)(r.SetPassword(ctx, r.root, "shop", "", ""))
	r.refused(refusal.Conflict)(nil, r.RemoveUser(ctx, r.root, "ada"))
	r.refused(refusal.InvalidParameter)(r.UpdateUser(ctx, r.root, "shop", UserChange{Owner: new("nobody")}))
	for _, disabled := range []bool{true, false} {
		r.UpdateUser(ctx, r.root, "shop", UserChange{Disabled: &disabled})
		require.Equal(t, disabled, r.withKey("shop", phrase) == nil)
	}
	require.NoError(t, r.RemoveUser(ctx, ada, "shop"))
	require.Nil(t, r.withKey("shop", phrase))
	require.Zero(t, principals.Len(r.records))
}

func TestOnlyAdministratorsReachBeyondServices(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	_, err := r.AddService(ctx, r.root, NewService{Name: "ops", Secret: phrase, Rules: []Rule{allow("*", "All")}})
	require.NoError(t, err)
	rootKey, err := r.CreateKey(ctx, r.root, "root", "")
	require.NoError(t, err)
	_, narrow, err := r.CreateToken(ctx, r.root, NewToken{Name: "ci", Scope: broker.Operator})
	require.NoError(t, err)
	ada, ops, denied := r.as(r.signIn("ada", phrase)), r.withKey("ops", phrase), r.refused(refusal.NoPermission)

	for _, c := range []*broker.Caller{ada, ops, r.as(narrow)} {
		denied(r.CreateKey(ctx, c, "root", ""))
		denied(nil, r.RevokeKey(ctx, c, "root", rootKey.ID))
		denied(nil, r.PutRules(ctx, c, "root", []Rule{allow("*", "Get")}))
		denied(nil, r.RemoveUser(ctx, c, "root"))
		denied(nil, r.PutAccount(ctx, c, AccountChange{Name: "root", Secret: phrase}))
		denied(nil, r.PutAccount(ctx, c, AccountChange{Name: "ada", Secret: phrase}))
		denied(nil, r.PutAccount(ctx, c, AccountChange{Name: "ops", Administrator: new(true)}))
		denied(r.AddUser(ctx, c, NewUser{Name: "eve", Role: broker.Viewer}))
	}
	denied(r.CreateKey(ctx, ops, "ada", ""))
	denied(r.CreateKey(ctx, ada, "ops", ""))
	denied(r.AddService(ctx, ada, NewService{Name: "x", Owner: "root"}))
	denied(r.AddService(ctx, ada, NewService{Name: "x", Rules: []Rule{allow("*", "All")}}))
	denied(nil, r.PutRules(ctx, ada, "ada", []Rule{allow("*", "All")}))
	require.NoError(t, r.PutAccount(ctx, ops, AccountChange{Name: "billing", Create: true, Secret: phrase}))
	require.NoError(t, r.PutRules(ctx, ops, "billing", []Rule{allow("Topic:orders", "Sub")}))
	require.NoError(t, r.RemoveUser(ctx, ops, "billing"))

	own, err := r.CreateKey(ctx, ada, "ada", "")
	require.NoError(t, err)
	byKey := r.withKey("ada", own.Secret)
	denied(r.CreateKey(ctx, byKey, "ada", ""))
	denied(r.UpdateUser(ctx, byKey, "ada", UserChange{Email: new("eve@example.com")}))
	_, _, err = r.CreateToken(ctx, r.withKey("root", rootKey.Secret), NewToken{Name: "heir"})
	denied(nil, err)
}

func TestAServiceHasOnlyTheGrantsOfItsOwner(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	const grants = records.Table[bool](admission.Grants)
	require.NoError(t, r.records.Write(ctx, grants.Put(admission.GrantKey("ada", "topic/own"), true), grants.Put(admission.GrantKey("gone", "topic/other"), true)))
	_, err := r.AddService(ctx, r.as(r.signIn("ada", phrase)), NewService{Name: "gone"})
	require.NoError(t, err)
	for topic, want := range map[string]bool{"own": true, "other": false} {
		e, err := r.Why(r.root, Question{User: "gone", Action: "pub", Topic: topic})
		require.NoError(t, err)
		require.Equal(t, want, e.Allowed, topic)
	}
}

func TestRulesChangeAtomically(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	fallback := Rule{Policy: "default", Resource: "Topic:orders", Actions: []string{"Sub"}}
	require.NoError(t, r.PutRules(ctx, r.root, "ada", []Rule{fallback, allow("Topic:orders", "Sub"), allow("Group:g*", "Sub")}))
	require.NoError(t, r.PutRules(ctx, r.root, "ADA", []Rule{allow("topic:orders", "pub")}))
	r.refused(refusal.InvalidParameter)(nil, r.PutRules(ctx, r.root, "ada", []Rule{allow("Topic:more", "Pub"), allow("Topic:x", "Fly")}))
	r.refused(refusal.NotFound)(nil, r.PutRules(ctx, r.root, "nobody", []Rule{fallback}))
	require.Equal(t, []string{"Custom Group:g* [Sub]", "Custom Topic:orders [Pub]", "Default Topic:orders [Sub]"}, r.resources("ada"))

	var many []Rule
	for i := range admission.MaxRules {
		many = append(many, allow(fmt.Sprint("Topic:t", i), "Pub"))
	}
	r.refused(refusal.InvalidParameter)(nil, r.PutRules(ctx, r.root, "ada", many))
	require.NoError(t, r.DeleteRules(ctx, r.root, "ada", "custom", "topic:orders"))
	r.refused(refusal.NotFound)(nil, r.DeleteRules(ctx, r.root, "ada", "", "*"))
	require.NoError(t, r.DeleteRules(ctx, r.root, "ada", "Default", ""))
	require.Equal(t, []string{"Custom Group:g* [Sub]"}, r.resources(""))
	events, _, _ := r.audit.List(audit.Query{Kind: "rule", Name: "ada"})
	require.Len(t, events, 4)
}

func TestTheFirstAdministratorCanBeginWithAKey(t *testing.T) {
	r, ctx := newEmptyRig(t, nil), t.Context()
	r.refused(refusal.Conflict)(nil, r.PutAccount(ctx, r.as(""), AccountChange{Name: "shop", Create: true, Secret: phrase}))
	for _, secret := range []string{"first", "ignored"} {
		created, err := r.InitWithKey(ctx, "Root", secret)
		require.NoError(t, err)
		require.Equal(t, secret == "first", created)
	}
	root := r.withKey("root", "first")
	r.refused(refusal.Unauthenticated)(r.SignIn(ctx, from("::1"), "root", ""))
	r.refused(refusal.Conflict)(nil, r.RevokeKey(ctx, root, "root", root.Key))
	r.refused(refusal.Conflict)(nil, r.PutAccount(ctx, root, AccountChange{Name: "root", Administrator: new(false)}))
	r.refused(refusal.Conflict)(nil, r.PutAccount(ctx, root, AccountChange{Name: "root", Create: true, Secret: "x"}))
	r.refused(refusal.NotFound)(nil, r.PutAccount(ctx, root, AccountChange{Name: "nobody", Secret: "x"}))
	_, err := r.SetPassword(ctx, root, "root", "", phrase)
	require.NoError(t, err)
	r.refused(refusal.InvalidParameter)(r.SetPassword(ctx, root, "root", "", phrase))
	r.root = r.as(r.signIn("root", phrase))

	require.NoError(t, r.PutAccount(ctx, r.root, AccountChange{Name: "root", Secret: "second"}))
	require.Nil(t, r.withKey("root", "first"))
	require.NotNil(t, r.withKey("root", "second"))
	proof, _, err := Prove(r.opts.Folder)
	require.NoError(t, err)
	_, err = r.Recover(ctx, r.as(""), "root", proof)
	require.NoError(t, err)
	require.Nil(t, r.withKey("root", "second"))
}

func TestKeysAndRulesWaitForTheDataFormat(t *testing.T) {
	var readable, raised atomic.Int64
	readable.Store(DataFormat - 1)
	r, ctx := newEmptyRig(t, func(format int) error {
		if int64(format) > readable.Load() {
			return shard.ErrOlderMember
		}
		raised.Store(int64(format))
		return nil
	}), t.Context()
	r.populate()
	r.refused(refusal.Unavailable)(r.CreateKey(ctx, r.root, "ada", ""))
	r.refused(refusal.Unavailable)(r.AddService(ctx, r.root, NewService{Name: "shop"}))
	r.refused(refusal.Unavailable)(nil, r.PutRules(ctx, r.root, "ada", []Rule{allow("*", "Get")}))
	require.Zero(t, principals.Len(r.records))
	require.Equal(t, 2, accounts.Len(r.records))

	readable.Store(DataFormat)
	_, err := r.CreateKey(ctx, r.root, "ada", "")
	require.NoError(t, err)
	require.EqualValues(t, DataFormat, raised.Load())
}
