package httpapi

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/letters"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/message"
)

func selection(list ...deadletters.DeadLetter) string {
	var refs []manage.Ref
	for _, d := range list {
		refs = append(refs, d.Ref)
	}
	encoded, _ := json.Marshal(map[string]any{"letters": refs})
	return string(encoded)
}

func (r *rig) resend(request string) deadletters.Resend {
	return r.awaitResend(ask[deadletters.Resend](r, "POST /dead-letters/G/resend", request).ID)
}

// requireStates checks lists, counts and the sample.
func (r *rig) requireStates(want letters.Counts) {
	r.t.Helper()
	for _, state := range []letters.State{letters.New, letters.Resent, letters.Dismissed, browse.AllStates} {
		require.Len(r.t, all[deadletters.DeadLetter](r, "/dead-letters/G?limit=2&state="+string(state)), int(want.Of(state)), state)
	}
	reasons, group := ask[deadletters.Reasons](r, "GET /dead-letters/G/reasons", ""),
		items[deadletters.DeadLetterCount](r, "GET /dead-letters?state=all")[0]
	require.Equal(r.t, want, letters.Counts{New: reasons.Examined, Resent: reasons.Resent, Dismissed: reasons.Dismissed})
	require.Equal(r.t, want, letters.Counts{New: group.Count, Resent: group.Resent, Dismissed: group.Dismissed})
	require.Len(r.t, items[deadletters.DeadLetterCount](r, "GET /dead-letters"), int(min(want.New, 1)))
	require.EqualValues(r.t, want.New, strings.Count(r.do("GET /dead-letters/G/export", ""), "\n"))
	sampled := r.b.Sampler.Count(r.t.Context()).Group("G")
	require.Equal(r.t, want.New, sampled.DeadLetters)
	require.Equal(r.t, want.New > 0, sampled.LastDead != nil, "the alarm")
	if want.New > 0 {
		require.Equal(r.t, want.New, sampled.LastDead.Burst)
	}
}

func TestDeadLettersHaveAState(t *testing.T) {
	t.Parallel()
	r := start(t)
	r.fill(6)
	r.kill()
	dead := all[deadletters.DeadLetter](r, "/dead-letters/G")
	r.requireStates(letters.Counts{New: 6})

	require.EqualValues(t, 2, r.resend(selection(dead[4], dead[1], dead[1])).Sent)
	require.Zero(t, r.resend(selection(dead[1])).Sent)
	require.EqualValues(t, 2, ask[deadletters.Dismissal](r, "POST /dead-letters/G/dismiss", selection(dead[0], dead[1], dead[5])).Dismissed)
	require.EqualValues(t, 2, ask[deadletters.Dismissal](r, "POST /dead-letters/G/dismiss", `{"dry_run":true}`).Dismissed)
	r.requireStates(letters.Counts{New: 2, Resent: 2, Dismissed: 2})
	require.Equal(t, letters.Dismissed, ask[browse.Message](r, "GET /messages/"+at(dead[0].Ref), "").State)
	require.Empty(t, items[deadletters.DeadLetter](r, "GET /dead-letters/G?id="+dead[0].ID))

	done := r.resend("{}")
	require.Equal(t, []any{int64(2), int64(2), []letters.ResendRoute{{Topic: "T", To: "%RETRY%G+T"}}}, []any{done.Total, done.Sent, done.Routes})
	require.Zero(t, r.resend("{}").Sent)
	r.requireStates(letters.Counts{Resent: 4, Dismissed: 2})
	require.ElementsMatch(t, bodies(dead[1:5]), bodies(r.receive("max=32")))

	require.EqualValues(t, 2, r.resend(`{"state":"dismissed"}`).Sent)
	require.EqualValues(t, 6, r.resend(`{"state":"resent","rate":20}`).Sent)
	require.Len(t, r.receive("max=32"), 8)
	r.requireStates(letters.Counts{Resent: 6})

	for _, request := range []string{`{"state":"resent"}`, `{"as_of":"x"}`} {
		r.refused("422 invalid-parameter", "POST /dead-letters/G/dismiss", request)
	}
	require.Equal(t, 422, r.open("POST /dead-letters/G/dismiss", `{"letters":[]}`).StatusCode, "no selection is not all")
	r.refused("404 not-found", "POST /dead-letters/G/dismiss", `{"letters":[{"shard":"x","position":1}]}`)
}

func TestAChangeLeavesOutLettersThatCameAfterItsPreview(t *testing.T) {
	t.Parallel()
	r := start(t)
	sent := r.fill(3)
	r.kill()
	seen := fmt.Sprintf(`{"as_of":%q}`, ask[deadletters.Reasons](r, "GET /dead-letters/G/reasons", "").AsOf)
	require.NoError(t, r.b.SendBack(t.Context(), broker.ServerCaller(), &retries.Request{Group: "G", Position: message.Position(sent[0].Position), DelayLevel: -1}))
	require.EqualValues(t, 3, ask[deadletters.Dismissal](r, "POST /dead-letters/G/dismiss", seen).Dismissed)
	require.Zero(t, r.resend(seen).Sent)
	r.requireStates(letters.Counts{New: 1, Dismissed: 3})
}

func TestALetterThatCannotBeSentStaysNew(t *testing.T) {
	t.Parallel()
	r := start(t)
	r.fill(2)
	r.kill()
	r.do("POST /topics/%25DLQ%25G/messages", "it names no topic")
	done := r.resend("{}")
	require.Equal(t, []any{deadletters.ResendDone, int64(2), int64(1)}, []any{done.State, done.Sent, done.Failed})
	require.Contains(t, done.Problem, message.PropertyRetryTopic)
	require.Equal(t, []string{"it names no topic"}, bodies(all[deadletters.DeadLetter](r, "/dead-letters/G")))
}

func TestAResendNamesWhatItHasLeftOut(t *testing.T) {
	t.Parallel()
	r := start(t)
	r.fill(2)
	r.kill()
	unknown := deadletters.DeadLetter{}
	known := all[deadletters.DeadLetter](r, "/dead-letters/G")[0]
	unknown.Ref = manage.Ref{Shard: known.Shard, Position: known.Position + 1}
	done := r.resend(selection(known, unknown))
	require.Equal(t, []int64{1, 1}, []int64{done.Sent, done.Failed})
	require.Contains(t, done.Problem, "1 of the selected dead letters do not exist")

	r.do("DELETE /topics/T", "")
	done = r.resend("{}")
	require.Equal(t, []int64{0, 1}, []int64{done.Sent, done.Failed})
	require.Contains(t, done.Problem, "has no topic T")
	require.Len(t, all[deadletters.DeadLetter](r, "/dead-letters/G"), 1, "the letter stays new")
}

func TestAStepThatIsRepeatedSendsNothingTwice(t *testing.T) {
	t.Parallel()
	r := start(t)
	for range 20 { // more than an entry holds
		r.do("POST /topics/T/messages", strings.Repeat("x", 250<<10))
	}
	r.kill()
	var positions []message.Position
	for _, d := range all[deadletters.DeadLetter](r, "/dead-letters/G?body_limit=1") {
		positions = append(positions, message.Position(d.Position))
	}
	var running sync.WaitGroup
	for range 4 {
		running.Go(func() {
			for p := (letters.Progress{Resend: "1"}); !p.Done; {
				step := retries.Step{After: p, Positions: positions[p.Sent:], Next: positions[19] + 1, Done: true}
				var err error
				if p, err = r.b.Admin(broker.ServerCaller()).ResendStep(t.Context(), "G", step); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
	require.Len(t, all[browse.Message](r, "/topics/%25RETRY%25G+T/messages?from=earliest&body_limit=1"), 20)
}
