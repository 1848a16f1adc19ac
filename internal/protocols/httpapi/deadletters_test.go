package httpapi

import (
	"encoding/csv"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/delivery/retries"
	"github.com/metaqio/metaq/internal/broker/delivery/sending"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/message"
)

// kill makes dead letters of group G of all messages in topic T.
func (r *rig) kill() {
	r.do("POST /groups", `{"name":"G","retry_max":0}`)
	require.Empty(r.t, items[deadletters.DeadLetter](r, "GET /dead-letters/G"))
	for len(r.receive("max=32&invisible=1h")) > 0 {
		r.pass(2 * time.Hour)
	}
}

func (r *rig) awaitResend(id string) (progress deadletters.Resend) {
	for l := r.listen("/resends/" + id + "/events"); progress.State == "" || progress.State == deadletters.ResendRunning; {
		progress = hear[deadletters.Resend](l, "resend")
	}
	return progress
}

func TestDeadLettersAreCountedFilteredAndSentAgain(t *testing.T) {
	t.Parallel()
	r := start(t)
	sent := r.fill(6)
	r.kill()
	require.NoError(t, r.b.SendBack(t.Context(), broker.ServerCaller(), &retries.Request{Group: "G", Position: message.Position(sent[0].Position), DelayLevel: -1}))
	require.EqualValues(t, 7, items[deadletters.DeadLetterCount](r, "GET /dead-letters")[0].Count)
	want := []deadletters.ReasonCount{{Reason: sending.MaxAttempts, Topic: "T", Count: 6}, {Reason: sending.GivenUp, Topic: "T", Count: 1}}
	require.Equal(t, want, ask[deadletters.Reasons](r, "GET /dead-letters/G/reasons", "").Reasons)
	for query, n := range map[string]int{"topic=T": 7, "topic=U": 0, "reason=" + sending.GivenUp: 1, "id=" + sent[0].ID: 2, "key=k1": 1, "until=1h": 0} {
		require.Len(t, all[deadletters.DeadLetter](r, "/dead-letters/G?limit=2&"+query), n, query)
	}
	require.EqualValues(t, 3, ask[deadletters.Resend](r, "POST /dead-letters/G/resend", `{"tag":"odd","dry_run":true}`).Sent)
	r.refused("422 bad-expression", "POST /dead-letters/G/resend", `{"tag":"||"}`)
	done := r.awaitResend(ask[deadletters.Resend](r, "POST /dead-letters/G/resend", `{"tag":"odd"}`).ID)
	require.Equal(t, []any{deadletters.ResendDone, int64(3), int64(7)}, []any{done.State, done.Sent, done.Examined})
	trail, _, _ := r.b.Audit.List(audit.Query{Kind: "group", Name: "G", Limit: 9})
	require.Len(t, trail, 2, "the creation, and one event for all letters")
	r.do("POST /dead-letters/G/"+at(items[deadletters.DeadLetter](r, "GET /dead-letters/G?key=k2")[0].Ref)+"/resend", "")
	require.ElementsMatch(t, []string{"1", "2", "3", "5"}, bodies(r.receive("max=32")))
}

func TestAResendKeepsItsRateAndCanBeCancelled(t *testing.T) {
	r := start(t)
	r.do("POST /topics/T/batch", `{"messages":[{"body":""}`+strings.Repeat(`,{"body":""}`, 299)+"]}")
	r.kill()
	id := ask[deadletters.Resend](r, "POST /dead-letters/G/resend", `{"rate":1}`).ID
	r.refused("409 conflict", "POST /dead-letters/G/resend", "{}")
	require.Len(t, r.receive("wait=20s"), 1)
	r.do("DELETE /resends/"+id, "")
	stopped := items[deadletters.Resend](r, "GET /resends?group=G")[0]
	require.Equal(t, deadletters.ResendCancelled, stopped.State)
	require.LessOrEqual(t, float64(stopped.Sent), 1+time.Since(stopped.Started).Seconds())
}

func TestAnExportHasNoFormulas(t *testing.T) {
	r := start(t)
	cells := map[string]string{"=1+1": "'=1+1", " +1": " '+1", "\t-1": "\t'-1", "@A1": "'@A1", "a;=1": "a;'=1", "a\"\n=1": "a\"\n'=1", "a-b,c": "a-b,c"}
	for body := range cells {
		r.do("POST /topics/T/messages?tag==t&key=-k", body)
	}
	r.kill()
	rows, err := csv.NewReader(strings.NewReader(r.do("GET /dead-letters/G/export?format=csv", ""))).ReadAll()
	require.NoError(t, err)
	require.Len(t, rows, 1+len(cells))
	exact := json.NewDecoder(strings.NewReader(r.do("GET /dead-letters/G/export", "")))
	for _, row := range rows[1:] {
		var letter deadletters.DeadLetter
		require.NoError(t, exact.Decode(&letter))
		require.Equal(t, []string{"'=t", "'-k", cells[letter.Body]}, row[8:11])
	}
}
