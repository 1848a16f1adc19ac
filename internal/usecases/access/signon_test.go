package access

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
)

func TestUnknownGroupsLowerNoRole(t *testing.T) {
	r := newRig(t)
	signOn := func(p Person) error {
		_, err := r.SignOn(t.Context(), from("192.0.2.1"), p)
		return err
	}
	everybody := Person{Subject: "issuer 1", Name: "mei", Role: admission.Viewer, GroupsUnknown: "no claim"}
	require.NoError(t, signOn(everybody))
	require.NoError(t, signOn(Person{Subject: "issuer 1", Name: "mei", Role: admission.Operator}))
	require.ErrorContains(t, signOn(everybody), "the groups of mei are unknown: no claim")
	mei, _ := accounts.Get(r.records, "mei")
	require.Equal(t, admission.Operator, mei.Value.Role)
	require.NotEmpty(t, mei.Value.Sessions)
}

func TestCredentialsEndSomeTimeAfterTheLastSignOn(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	r.opts.SignOnTime = 48 * time.Hour
	signOn := func() *broker.Caller {
		session, err := r.SignOn(ctx, from("192.0.2.1"), Person{Subject: "issuer 1", Name: "mei", Role: admission.Developer})
		require.NoError(t, err)
		return r.as(session.Secret)
	}
	tokens := map[string]string{}
	for _, c := range []*broker.Caller{signOn(), r.as(r.signIn("ada", phrase))} {
		_, secret, err := r.CreateToken(ctx, c, NewToken{Name: "ci", Scope: broker.Viewer})
		require.NoError(t, err)
		_, err = r.CreateKey(ctx, c, c.User, "")
		require.NoError(t, err)
		tokens[c.User] = secret
	}
	worksAfter := func(d time.Duration, user string) []bool {
		r.pass(d)
		require.NoError(t, r.ExpireCredentials(ctx))
		return []bool{r.Authenticate(from("192.0.2.1"), tokens[user]) == nil, len(r.copyOf(user).keys) > 0}
	}
	require.Equal(t, []bool{true, true}, worksAfter(47*time.Hour, "mei"))
	signOn()
	require.Equal(t, []bool{true, true}, worksAfter(47*time.Hour, "mei"))
	require.Equal(t, []bool{false, false}, worksAfter(2*time.Hour, "mei"))
	require.Equal(t, []bool{true, true}, worksAfter(0, "ada"), "she has a password")
}
