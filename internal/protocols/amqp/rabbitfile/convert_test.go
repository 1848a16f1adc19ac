package rabbitfile

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

func sample(t testing.TB) []byte {
	text, err := os.ReadFile("testdata/definitions.json")
	require.NoError(t, err)
	return text
}

func convert(t testing.TB, text, host string) (*Converted, error) {
	f, err := Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	return f.Convert(t.Context(), host, &queues.Definitions{})
}

func skipped(c *Converted) string {
	var lines strings.Builder
	for _, s := range c.Skipped {
		fmt.Fprintf(&lines, "%s %s: %s\n", s.Kind, s.Name, strings.Join(s.Details, "; "))
	}
	return lines.String()
}

func TestWhatIsSkippedHasItsReason(t *testing.T) {
	c, err := convert(t, string(sample(t)), "")
	require.NoError(t, err)
	require.Equal(t, `queue history: MetaQ has no queues of the type stream
queue cache-1: it is temporary: its client declares it again
exchange amq.rabbitmq.log: it is RabbitMQ's own
exchange spread: unknown exchange type 'x-consistent-hash'
binding shop:events → history (#): queue history is skipped
binding spread → mail (1): exchange spread is skipped
binding hidden → mail: the file has no exchange hidden: rabbitmqctl leaves out internal ones, and the export of the management API has them
policy orders: it is resolved into 1 of the file's queues and exchanges, and does not apply to later ones; these keys have no counterpart: queue-version
policy unrouted: it is resolved into 1 of the file's queues and exchanges, and does not apply to later ones
policy attempts in vhost eu: it is resolved into 1 of the file's queues and exchanges, and does not apply to later ones
operator-policy ceiling: it is resolved into 2 of the file's queues and exchanges, and does not apply to later ones
parameter to-backup: MetaQ has no counterpart of shovel
global-parameter cluster_name: it configures RabbitMQ itself
user shop: a password hash cannot become a key: see `+"`metaq access`"+`
permission shop in vhost eu: MetaQ's rules have names and prefixes, not regular expressions: see `+"`metaq access`"+`
topic-permission shop on amq.topic in vhost eu: MetaQ's rules do not look at routing keys
`, skipped(c))
}

func TestAParsedFileHasNoSecrets(t *testing.T) {
	f, err := Parse(sample(t))
	require.NoError(t, err)
	text, err := json.Marshal(f)
	require.NoError(t, err)
	require.NotContains(t, string(text), "not-a-real")
}

func TestPoliciesHaveRabbitMQsPrecedence(t *testing.T) {
	policy := func(name, fields, definition string) string {
		return fmt.Sprintf(`{"name":%q,"pattern":"^q$",%s"definition":{%s}}`, name, fields, definition)
	}
	const isQuorum = `"x-queue-type":"quorum"`
	for name, c := range map[string]struct{ arguments, policies, operator, settings, note string }{
		"the lower limit":         {`"x-max-length":5,"x-message-ttl":9`, policy("p", "", `"max-length":7,"message-ttl":8`), "", `{"max_length":5,"message_ttl":8}`, ""},
		"the operator's too":      {`"x-max-length":5`, policy("p", "", `"max-length":7,"expires":3,"overflow":"drop-head"`), `"max-length":4,"expires":6,"overflow":"reject-publish"`, `{"max_length":4,"expires":3,"reject_publish":true}`, ""},
		"the argument's exchange": {`"x-dead-letter-exchange":"a"`, policy("p", "", `"dead-letter-exchange":"b","dead-letter-routing-key":"k"`), "", `{"dead_letters":{"exchange":"a","routing_key":"k"}}`, ""},
		"numbers with a point":    {`"x-max-length":5.0`, policy("p", "", `"message-ttl":8.0`), "", `{"max_length":5,"message_ttl":8}`, ""},
		"a key without exchange":  {"", policy("p", "", `"dead-letter-routing-key":"k"`), "", `{}`, ""},
		"classic overflow":        {`"x-overflow":"drop-head"`, policy("p", "", `"overflow":"reject-publish"`), "", `{}`, ""},
		"quorum overflow":         {isQuorum + `,"x-overflow":"drop-head"`, policy("p", "", `"overflow":"reject-publish"`), "", `{"reject_publish":true,"delivery_limit":20}`, ""},
		"above the default limit": {isQuorum, policy("p", "", `"delivery-limit":50`), "", `{"delivery_limit":50}`, ""},
		"no limit":                {isQuorum, policy("p", "", `"delivery-limit":-1`), "", `{}`, ""},
		"a limit beats none":      {isQuorum + `,"x-delivery-limit":-1`, policy("p", "", `"delivery-limit":-1`), `"delivery-limit":3`, `{"delivery_limit":3}`, ""},
		"only one policy":         {"", policy("a", "", `"max-length":1`) + "," + policy("b", `"priority":2,`, `"message-ttl":2`), "", `{"message_ttl":2}`, "policy a: it applies to nothing"},
		"equal priorities":        {"", policy("b", "", `"max-length":2`) + "," + policy("a", "", `"max-length":1`), "", `{"max_length":1}`, "where a matches too, that applies"},
		"another target":          {"", policy("a", `"apply-to":"quorum_queues",`, `"max-length":1`) + "," + policy("b", `"apply-to":"exchanges",`, `"max-length":1`), "", `{}`, ""},
		"another host":            {"", policy("p", `"vhost":"eu",`, `"max-length":1`), "", `{}`, ""},
		"a foreign key":           {"", policy("a", `"priority":1,`, `"max-length":1,"delivery-limit":1`) + "," + policy("b", "", `"max-length":2`), "", `{"max_length":2}`, "delivery-limit keeps it from classic queues"},
	} {
		converted, err := convert(t, fmt.Sprintf(`{"queues":[{"name":"q","arguments":{%s}}],"policies":[%s],
			"parameters":[{"component":"operator_policy","name":"o","value":%s}]}`, c.arguments, c.policies, policy("", "", c.operator)), "/")
		require.NoError(t, err, name)
		d, err := mapping.Notation{}.Read(&converted.Queues[0])
		require.NoError(t, err, name)
		settings, err := json.Marshal(d.Settings)
		require.NoError(t, err)
		require.JSONEq(t, c.settings, string(settings), name)
		require.Contains(t, skipped(converted), c.note, name)
	}
}

func TestAPolicyReachesPredefinedExchanges(t *testing.T) {
	c, err := convert(t, `{"exchanges":[{"name":"rest","type":"fanout"},{"name":"own","type":"direct","arguments":{"alternate-exchange":"other"}}],
		"policies":[{"name":"p","pattern":"rest|own|amq.topic","definition":{"alternate-exchange":"rest"}}]}`, "eu")
	require.NoError(t, err)
	var got []string
	for _, e := range c.Exchanges {
		got = append(got, fmt.Sprint(e.Name, ">", e.Alternate, " ", e.Declaration.AlternateByPolicy))
	}
	require.Equal(t, []string{"eu%%rest> false", "eu%%own>eu%%other false", "eu%%amq.topic>eu%%rest true"}, got)
}

func TestTheFileOfOneHostNeedsItsName(t *testing.T) {
	const nameless, named = `{"queues":[{"name":"q","arguments":[]}]}`, `{"original_vhost_name":"eu","metadata":{"default_queue_type":"quorum"},"queues":[{"name":"q"}]}`
	_, err := convert(t, nameless, "")
	require.ErrorContains(t, err, "does not name its virtual host")
	_, err = convert(t, string(sample(t)), "eu")
	require.ErrorContains(t, err, "leave out vhost")
	for _, c := range []struct{ text, given, host, defaultType string }{{nameless, "us", "us", ""}, {named, "", "eu", "quorum"}, {named, "us", "us", "quorum"}} {
		converted, err := convert(t, c.text, c.given)
		require.NoError(t, err)
		require.Equal(t, c.host, converted.Queues[0].Host)
		require.Equal(t, c.defaultType, converted.Queues[0].DefaultType)
	}
}

func TestAWrongFileIsRefusedWithItsCause(t *testing.T) {
	for text, cause := range map[string]string{
		"{\n\"queues\": [\n":                                                                  "line 3: RabbitMQ's definitions are JSON",
		"{\n\"queues\": [{\"durable\": \"yes\"}]}":                                            "durable needs true or false, and has a JSON string",
		`{"queues": [{"name": "q", "arguments": [1]}]}`:                                       "needs an object",
		"{\"queues\": [{\"name\": \"\xe4\"}]}":                                                "not UTF-8",
		`{"queues": [{"name": "q"}, {}]}`:                                                     "entry 2 of queues needs a name",
		`{"bindings": [{"source": "e", "dest": "q"}]}`:                                        "entry 1 of bindings needs source, destination",
		`{"policies": [{"name": "p", "definition": {}}]}`:                                     "policy p: it needs a pattern",
		`{"policies": [{"name": "p", "pattern": "(", "definition": {}}]}`:                     "policy p: error parsing regexp",
		`{"policies": [{"name": "p", "pattern": "", "apply-to": "queue", "definition": {}}]}`: `apply-to is "queue"`,
	} {
		_, err := convert(t, text, "/")
		require.ErrorContains(t, err, cause)
	}
}

// What the command sends of a file is converted like the file.
func FuzzConvert(f *testing.F) {
	f.Add(sample(f))
	f.Add([]byte(`{"original_vhost_name":"a","queues":[{"name":"q","arguments":{"a":[1.5,{"b":null}]}}],"policies":[{"name":"p","pattern":"q","definition":{}}],"x":[1]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		direct, err := convert(t, string(text), "")
		if err != nil {
			return
		}
		for i := range direct.Queues {
			if d, err := (mapping.Notation{}).Read(&direct.Queues[i]); err == nil {
				require.Len(t, mapping.Notation{}.Values(d.Arguments), len(direct.Queues[i].Arguments))
			}
		}
		file, _ := Parse(text)
		sent, err := json.Marshal(file)
		require.NoError(t, err)
		again, err := convert(t, string(sent), "")
		require.NoError(t, err)
		require.Equal(t, skipped(direct), skipped(again))
		require.Equal(t, direct.Definitions.Definitions, again.Definitions.Definitions)
		require.Len(t, again.Queues, len(direct.Queues))
	})
}
