package httpapi

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/danielgtaylor/huma/v2"
	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/usecases/browse"
)

// normalizer returns normalizeJSON for the body of a batch.
func normalizer() func(body []byte) ([]byte, error) {
	schemas := huma.NewMapRegistry("#/components/schemas/", schemaNamer())
	schema := schemas.Schema(reflect.TypeOf(batch{}.Body), true, "Batch")
	op := &huma.Operation{RequestBody: &huma.RequestBody{Content: map[string]*huma.MediaType{"application/json": {Schema: schema}}}}
	return func(body []byte) ([]byte, error) { return normalizeJSON(body, op, schemas) }
}

func TestOnlyIntegerFieldsAreConverted(t *testing.T) {
	const others = `"body":"1.0 <\"x\\","properties":{"wait_ms":"5s"},"queue":0`
	normalize := normalizer()
	for written, want := range map[string]string{
		`3600.0`: "3600", `3.6e3`: "3600", `1E3`: "1000", `"2d"`: "172800000", `"90 s"`: "90000", `9007199254740993.0`: "9007199254740993",
		`1.5`: "1.5", `"5"`: `"5"`, `1e99`: "1e99",
	} {
		got, err := normalize([]byte(`{"messages":[{` + others + `,"delay_ms":` + written + `}]}`))
		require.NoError(t, err, written)
		require.JSONEq(t, `{"messages":[{`+others+`,"delay_ms":`+want+`}]}`, string(got), written)
		require.Contains(t, string(got), `"delay_ms":`+want, written)
	}
	plain := []byte(`{"messages":[{"body":"1.0 订单","delay_ms":5,"tag":"a"},{"body_base64":"dHdv"}]}`)
	require.Zero(t, testing.AllocsPerRun(10, func() { normalize(plain) }))
}

func TestJSONAsProgramsWriteIt(t *testing.T) {
	r := start(t)
	r.do("POST /topics", `{"name": "T", "queues": 1.0}`)
	const body = `{"messages": [{"body": "one", "delay_ms": 0.0}]}`
	for _, saved := range []string{body, "\ufeff" + body + "\r\n", "\xff\xfe" + strings.Join(strings.Split(body, ""), "\x00") + "\x00"} {
		r.do("POST /topics/T/batch", saved)
	}
	r.do("POST /topics/T/messages", "\ufeff1.0\r\n")
	require.Contains(t, r.refused("400 malformed-request", "POST /topics/T/batch", `{"messages": [{"body": "caf`+"\xe9"+`"}]}`).Cause, "not UTF-8")
	require.Contains(t, r.refused("422 invalid-parameter", "POST /topics/T/batch", `{"messages": [{"body": "x", "delay_ms": "1w"}]}`).Cause, `delay_ms: "1w" is not`)
	require.Equal(t, []string{"one", "one", "one", "\ufeff1.0\r\n"}, bodies(items[browse.Message](r, "GET /topics/T/messages?from=earliest")))

	require.Contains(t, r.do("POST /groups", `{"name": "G", "timeout_minutes": "2h"}`), `"timeout_minutes":120`)
}

func TestABatchEntryNeedsABody(t *testing.T) {
	r := start(t)
	r.do("POST /topics", `{"name": "Stock", "queues": 1, "attributes": {"cleanup.policy": "COMPACTION"}}`)
	for _, entry := range []string{`{"keys": ["a"]}`, `{"keys": ["a"], "body": null}`, `{"keys": ["a"], "body_base64": null}`} {
		p := r.refused("422 invalid-parameter", "POST /topics/Stock/batch", `{"messages": [{"keys": ["a"], "body": "1"}, `+entry+`]}`)
		require.Contains(t, p.Cause, "messages[1] has no body")
	}
	r.do("POST /topics/Stock/batch", `{"messages": [{"keys": ["a"], "body": ""}, {"keys": ["b"], "body_base64": "Mg=="}]}`)
	require.Equal(t, []string{"", "2"}, bodies(items[browse.Message](r, "GET /topics/Stock/messages?from=earliest")))
}

func TestAKeyWithASpaceIsRefused(t *testing.T) {
	r := start(t)
	r.do("POST /topics", `{"name": "T"}`)
	for line, body := range map[string]string{
		"POST /topics/T/messages?key=order+8": "x", "POST /topics/T/batch": `{"messages": [{"keys": ["order 8"], "body": "x"}]}`,
	} {
		require.Contains(t, r.refused("422 invalid-parameter", line, body).Cause, `the key "order 8" has a space`)
	}
}

func FuzzNormalizeJSON(f *testing.F) {
	f.Add([]byte(`{"messages":[{"body":"a\"","delay_ms":"2d","queue":1.0}]}`))
	f.Add([]byte("\xff\xfe{\x00}\x00"))
	normalize := normalizer()
	f.Fuzz(func(t *testing.T, body []byte) {
		if normal, err := normalize(body); err == nil && json.Valid(body) {
			require.True(t, json.Valid(normal))
		}
	})
}
