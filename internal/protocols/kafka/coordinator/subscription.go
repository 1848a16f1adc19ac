package coordinator

import (
	"fmt"
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

const (
	// A pattern is matched against every topic, and the time for that grows with its instructions.
	maxPatternBytes, maxPatternInstructions = 8 << 10, 10_000

	// refreshPeriod is the longest time until a group notices changed permissions. Changed topics are noticed with the next heartbeat.
	refreshPeriod = 30 * time.Second
)

// Subscription has the topics that a member of the consumer protocol asks for. Part of the on-disk format.
type Subscription struct {
	Topics  []string `json:"topics,omitempty"` // sorted
	Pattern string   `json:"pattern,omitempty"`
}

func (s Subscription) equal(other Subscription) bool {
	return s.Pattern == other.Pattern && slices.Equal(s.Topics, other.Topics)
}

// size estimates the memory in bytes, with that of the compiled pattern.
func (s Subscription) size() (bytes int) {
	const nameBytes, instructionBytes = 32, 40
	for _, name := range s.Topics {
		bytes += nameBytes + len(name)
	}
	return bytes + instructionBytes*estimateInstructions(s.Pattern)
}

var repetitionBound = regexp.MustCompile(`(\d+),?}`)

// estimateInstructions bounds the size of a compiled pattern without compiling it. Only repetitions and Unicode classes expand.
func estimateInstructions(pattern string) int {
	const unicodeClass = 200
	count := 2*len(pattern) + unicodeClass*strings.Count(strings.ToLower(pattern), `\p`)
	for _, repetition := range repetitionBound.FindAllStringSubmatch(pattern, -1) {
		times, _ := strconv.Atoi(repetition[1]) // the largest number after an overflow
		count = min(count*(1+min(times, maxPatternInstructions)), maxPatternInstructions)
	}
	return min(count, maxPatternInstructions)
}

// compilePattern returns an expression that has to match a whole name, or nil for an empty pattern.
func compilePattern(pattern string) (*regexp.Regexp, error) {
	if pattern == "" {
		return nil, nil
	}
	if len(pattern) > maxPatternBytes {
		return nil, refuse(code.InvalidRegularExpression, "the pattern has %d bytes, the limit is %d", len(pattern), maxPatternBytes)
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return nil, refuse(code.InvalidRegularExpression, "the pattern is not in the syntax of RE2: %v", err)
	}
	if program, err := syntax.Compile(parsed.Simplify()); err != nil || instructionsOf(program) > maxPatternInstructions {
		return nil, refuse(code.InvalidRegularExpression, "the pattern needs more than %d instructions: use fewer repetitions", maxPatternInstructions)
	}
	whole, err := regexp.Compile(fmt.Sprintf("^(?:%s)$", parsed))
	if err != nil {
		return nil, refuse(code.InvalidRegularExpression, "the pattern cannot be compiled: %v", err)
	}
	return whole, nil
}

// instructionsOf counts a large class of characters as several instructions.
func instructionsOf(program *syntax.Prog) (count int) {
	const runesInInstruction = 10
	for _, instruction := range program.Inst {
		count += 1 + len(instruction.Rune)/runesInInstruction
	}
	return count
}

// interest is a subscription with the topics that its pattern matches now.
type interest struct {
	pattern *regexp.Regexp // may be nil
	topics  []string       // the named and the matching ones, sorted
}

// matches caches the names that patterns match.
type matches map[string][]string

// interestOf compiles and resolves a member's subscription.
func (c *Coordinator) interestOf(group string, m *Member, cache matches) (interest, error) {
	pattern, err := compilePattern(m.Consumer.Pattern)
	return interest{pattern, c.topicsOf(group, m, pattern, cache)}, err
}

func (c *Coordinator) topicsOf(group string, m *Member, pattern *regexp.Regexp, cache matches) []string {
	if pattern == nil {
		return m.Consumer.Topics
	}
	matching, known := cache[m.Consumer.Pattern]
	if !known {
		matching = c.backend.Match(pattern)
		cache[m.Consumer.Pattern] = matching
	}
	topics := slices.Clone(m.Consumer.Topics)
	for _, name := range matching {
		if c.backend.MayConsume(group, &m.Client, name) {
			topics = append(topics, name)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// followTopics reports whether the subscribed topics or their partitions have changed since the last call.
func (g *group) followTopics() (changed bool) {
	s := g.consumers
	if s.topicsChanged != nil && !s.topicsChanged() && time.Since(s.refreshed) < refreshPeriod {
		return false
	}
	s.topicsChanged, s.refreshed = g.c.backend.Watch(), time.Now()
	cache, readers := matches{}, map[string]*Client{}
	for _, m := range g.members {
		if topics := g.c.topicsOf(g.name, &m.Member, m.pattern, cache); !slices.Equal(topics, m.topics) {
			m.topics, m.shardsChanged, m.announced, changed = topics, nil, time.Time{}, true
		}
		for _, name := range m.topics {
			readers[name] = &m.Client
		}
	}
	topics := map[string]Topic{}
	for name, reader := range readers {
		t, err := g.c.backend.Topic(g.c.life, reader, name)
		if err != nil {
			s.topicsChanged = nil // the next heartbeat asks again
		}
		if t.Partitions > 0 {
			topics[name] = t
		}
	}
	changed = changed || !maps.Equal(topics, s.topics)
	s.topics = topics
	return changed
}
