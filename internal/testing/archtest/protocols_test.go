package archtest

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// A bannedCode is a pattern that the sources of some packages must not contain.
type bannedCode struct {
	in      []string // as layerRule.path
	pattern *regexp.Regexp
	remedy  string
}

var bannedForProtocols = []bannedCode{
	{
		in:      []string{"internal/broker/...", "internal/gateway"},
		pattern: regexp.MustCompile(`Protocol(\(\))? [!=]= (admission\.|[A-Z]|"\w)|switch \S*[pP]rotocol(\(\))? \{`),
		remedy:  "decide by a field of admission.Traits, not by the name of a protocol",
	},
	{
		in:      []string{"internal/gateway", "internal/protocols/frontend", "internal/protocols/grpcapi", "internal/protocols/kafka/...", "internal/protocols/amqp/...", "internal/protocols/stomp/...", "internal/usecases/queues"},
		pattern: regexp.MustCompile(`sync\.WaitGroup|errgroup\.|time\.AfterFunc|(?m:^\s+go \w)`),
		remedy:  "start goroutines with package panics, so that a client's input cannot end the process",
	},
}

func checkBanned(rel, file string, src []byte) (problems []string) {
	for _, b := range bannedForProtocols {
		if found := b.pattern.Find(src); found != nil && coversAny(b.in, rel) {
			problems = append(problems, fmt.Sprintf("%s has %q: %s", path.Join(rel, file), found, b.remedy))
		}
	}
	return problems
}

func TestProtocolsFollowTheSharedRules(t *testing.T) {
	for _, p := range listed {
		for _, name := range p.GoFiles {
			src, err := os.ReadFile(filepath.Join(p.Dir, name))
			require.NoError(t, err)
			report(t, checkBanned(p.rel, name, src))
		}
	}
	require.Len(t, checkBanned("internal/broker/admin", "a.go", []byte("if c.Protocol() == admission.Kafka {")), 1)
	require.Empty(t, checkBanned("internal/protocols/console", "a.go", []byte("if c.Protocol() == admission.Kafka {")))
}
