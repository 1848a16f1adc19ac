package access

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
)

func TestReviewersAreActiveOperatorsAndAdministrators(t *testing.T) {
	r := newRig(t)
	for name, role := range map[string]broker.Role{"olga": broker.Operator, "gone": broker.Operator, "vic": broker.Viewer, "app": admission.Service} {
		_, err := r.AddUser(t.Context(), r.root, NewUser{Name: name, Role: role})
		require.NoError(t, err)
	}
	_, err := r.UpdateUser(t.Context(), r.root, "gone", UserChange{Disabled: new(true)})
	require.NoError(t, err)
	require.Equal(t, []string{"olga", "root"}, r.Reviewers())
}
