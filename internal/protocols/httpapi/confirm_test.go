package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/usecases/deadletters"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/messaging"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

func TestAChangeIsRefusedIfItsTopicHasChangedSinceItWasRead(t *testing.T) {
	r := start(t)
	r.do("POST /topics", `{"name":"T"}`)
	tag := r.open("GET /topics/T", "").Header.Get("ETag")
	r.do("PATCH /topics/T", `{"attributes":{"retention.time":"48h"}}`, "If-Match", tag)
	require.Contains(t, r.refused("412 changed", "PATCH /topics/T", `{"queues":2}`, "If-Match", tag).Cause, `attributes.retention.time was "" and is "48h"`)

	tag = r.open("GET /topics/T", "").Header.Get("ETag")
	r.do("DELETE /topics/T", "")
	r.do("POST /topics", `{"name":"T","attributes":{"retention.time":"48h"}}`)
	require.Contains(t, r.refused("412 changed", "DELETE /topics/T", "", "If-Match", tag).Cause, "id was")
	r.refused("412 changed", "DELETE /topics/T", "", "If-Match", `"?"`)
	r.refused("412 changed", "POST /groups", `{"name":"G"}`, "If-Match", tag)
}

func TestARepeatedChangeGetsItsFirstAnswer(t *testing.T) {
	r := start(t)
	first := r.do("POST /topics", `{"name":"T"}`, "Idempotency-Key", "1")
	require.Equal(t, first, r.do("POST /topics", `{"name":"T"}`, "Idempotency-Key", "1"))
	r.refused("409 conflict", "POST /topics", `{"name":"T"}`, "Idempotency-Key", "2")
	r.do("DELETE /topics/T", "")
	r.do("POST /topics", `{"name":"T"}`, "Idempotency-Key", "2") // a refusal is not remembered
	r.do("POST /topics", `{"name":"U"}`, "Idempotency-Key", "2")
	r.do("GET /topics/U", "")
	for range 2 {
		r.do("POST /topics/T/messages", "x", "Idempotency-Key", "3")
	}
	require.Len(t, r.receive("max=9"), 1)
}

func TestAnAgeCountsFromTheDryRun(t *testing.T) {
	r := start(t)
	r.do("POST /topics", `{"name":"T","queues":1}`)
	r.do("POST /groups", `{"name":"G","retry_max":0}`)
	r.do("POST /topics/T/messages", "x")
	r.receive("invisible=1s")
	r.pass(2 * time.Second)
	require.Eventually(t, func() bool { return len(items[deadletters.DeadLetter](r, "GET /dead-letters/G")) == 1 }, time.Minute, 10*time.Millisecond)
	type dismissal struct {
		Dismissed int64
		AsOf      string `json:"as_of"`
	}
	dry := ask[dismissal](r, "POST /dead-letters/G/dismiss", `{"until":"1m","dry_run":true}`)
	r.pass(2 * time.Minute)
	require.Equal(t, dry.Dismissed, ask[dismissal](r, "POST /dead-letters/G/dismiss", fmt.Sprintf(`{"until":"1m","as_of":%q}`, dry.AsOf)).Dismissed)
	require.EqualValues(t, 1, ask[manage.Group](r, "GET /groups/G", "").DeadLetters)
	require.EqualValues(t, 1, ask[dismissal](r, "POST /dead-letters/G/dismiss", `{"until":"1m"}`).Dismissed)
	require.Zero(t, ask[manage.Group](r, "GET /groups/G", "").DeadLetters)
}

func TestAResetCountsTheLeasesThatItEnds(t *testing.T) {
	r := start(t)
	r.do("POST /topics", `{"name":"T","queues":1}`)
	for range 10 {
		r.do("POST /topics/T/messages", "x")
	}
	require.Len(t, r.receive("max=4"), 4)
	for to, want := range map[int][2]int64{0: {0, 4}, 3: {3, 1}, 4: {4, 0}, 6: {6, 0}} {
		moves := ask[manage.Moves](r, "POST /groups/G/reset", fmt.Sprintf(`{"topic":"T","to":"%d","dry_run":true}`, to))
		require.Equal(t, want, [2]int64{moves.Skipped, moves.Repeated}, "to %d", to)
	}
}

func TestARateLimitAdmitsABatchWholeOrNotAtAll(t *testing.T) {
	r := start(t)
	r.do("POST /topics", `{"name":"T","queues":8,"attributes":{"limit.messages":"10"}}`)
	var list []string
	for i := range 300 {
		list = append(list, fmt.Sprintf(`{"body":"x","order_key":"%d"}`, i))
	}
	body := `{"messages":[` + strings.Join(list, ",") + `]}`
	require.Len(t, ask[manage.Page[messaging.Outcome]](r, "POST /topics/T/batch", body).Items, 300)
	require.Equal(t, http.StatusTooManyRequests, r.open("POST /topics/T/batch", body).StatusCode)
	require.EqualValues(t, 300, ask[manage.Topic](r, "GET /topics/T", "").Messages)
}

func TestAPartlyStoredBatchIsAnError(t *testing.T) {
	r := start(t)
	r.do("POST /topics", `{"name":"T"}`)
	p := r.refused("422 partly-stored", "POST /topics/T/batch", `{"messages":[{"queue":0,"body":""},{"queue":99,"body":""},{"queue":1,"body":""}]}`)
	var outcomes []messaging.Outcome
	require.True(t, problem.DecodeItems(&p, &outcomes))
	require.NotNil(t, outcomes[0].Sent)
	require.Equal(t, []string{"invalid-queue", "not-attempted"}, []string{outcomes[1].Problem.Code, outcomes[2].Problem.Code})
	require.Len(t, r.receive("max=9"), 1)
}

func TestWorkersWithDifferentFiltersLoseNothingToEachOther(t *testing.T) {
	r := start(t)
	r.do("POST /topics", `{"name":"T","queues":1}`)
	send := func() {
		for _, tag := range []string{"a", "b", "c", "a", "b"} {
			r.do("POST /topics/T/messages?tag="+tag, tag)
		}
	}
	require.Empty(t, r.receive("tag=b"))
	send()
	var got []string
	for _, tag := range []string{"a", "a", "b", "a", "b"} {
		got = append(got, bodies(r.receive("max=9&invisible=1h&tag="+tag))...)
	}
	require.Equal(t, []string{"a", "b", "a", "b"}, got)

	r.pass(11 * time.Minute)
	send()
	require.Equal(t, []string{"a", "a"}, bodies(r.receive("max=9&tag=a")), "the other worker has gone")
}
