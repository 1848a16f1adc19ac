package approval

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyItsOwnerOrAnOperatorResumesALapsedApplication(t *testing.T) {
	r, ctx := newRig(t)
	r.set(Environment{Mode: Controlled})
	q := request(Topic, "T", 1)
	q.Owner = "ada"
	r.is(Approved)(r.Apply(ctx, ada, q))
	r.is(Ended)(r.End(ctx, ada, Topic, "T"))
	r.is(Approved)(r.Adopt(ctx, ada, q))
	r.is(Ended)(r.End(ctx, ada, Topic, "T"))
	r.is(Approved)(r.Adopt(ctx, root, q))
	r.is(Ended)(r.End(ctx, ada, Topic, "T"))
	require.Equal(t, checkAdoption, r.is(Pending)(r.Adopt(ctx, bob, q)).Findings[0].Rule)
}
