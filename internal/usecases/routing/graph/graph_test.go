package graph

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// referenceMatch is the definition of a pattern, by backtracking.
func referenceMatch(pattern, key []string) bool {
	switch {
	case len(pattern) == 0:
		return len(key) == 0
	case pattern[0] == anyWords:
		return referenceMatch(pattern[1:], key) || len(key) > 0 && referenceMatch(pattern, key[1:])
	}
	return len(key) > 0 && (pattern[0] == oneWord || pattern[0] == key[0]) && referenceMatch(pattern[1:], key[1:])
}

func wordsOf(text string) []string {
	if text == "" {
		return nil
	}
	return strings.Split(text, ".")
}

func requireReferenceMatches(t *testing.T, root *trie, patterns []string, key string) {
	t.Helper()
	var want, got []string
	for _, pattern := range patterns {
		if referenceMatch(wordsOf(pattern), wordsOf(key)) {
			want = append(want, pattern)
		}
	}
	for _, end := range new(matcher).match(root, []byte(key)) {
		got = append(got, end.pattern)
	}
	require.ElementsMatch(t, want, got, "key %q", key)
}

func TestTheTrieMatchesLikeTheReference(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	text := func(least int) string {
		words := make([]string, least+random.IntN(5))
		for i := range words {
			words[i] = []string{"a", "b", "", oneWord, anyWords}[random.IntN(5)]
		}
		return strings.Join(words, ".")
	}
	var root trie
	var patterns []string
	for range 3000 {
		if pattern := text(1); slices.Contains(patterns, pattern) {
			root.remove(wordsOf(pattern))
			patterns = slices.DeleteFunc(patterns, func(other string) bool { return other == pattern })
		} else if pattern != "" {
			root.add(pattern)
			patterns = append(patterns, pattern)
		}
		requireReferenceMatches(t, &root, patterns, text(0))
	}
	for _, pattern := range patterns {
		root.remove(wordsOf(pattern))
	}
	require.Empty(t, root.children)
}

func FuzzPattern(f *testing.F) {
	f.Add("a.#.*.b", "a.x.y.b")
	f.Add("#.#", "")
	f.Fuzz(func(t *testing.T, pattern, key string) {
		if (&Filter{Pattern: pattern}).Check(Topic) != nil || strings.Count(pattern, anyWords) > 4 || len(key) > 40 { // the reference is exponential
			return
		}
		var root trie
		root.add(pattern)
		requireReferenceMatches(t, &root, []string{pattern}, key)
	})
}

func TestAPatternWithManyWildcardsKeepsFewStates(t *testing.T) {
	var root trie
	var m matcher
	root.add(strings.Repeat("#.a.", 60) + "b")
	require.Empty(t, m.match(&root, []byte(strings.Repeat("a.", 120)+"a")))
	require.Less(t, cap(m.states)+cap(m.next), 1000)
}

// bind adds a binding whose name is made of its ends.
func (g *Graph) bind(from, to Node, f Filter) {
	name := fmt.Sprint(from, ">", to, f.String())
	g.SetBinding(name, &Row{Definition: Definition{name, from, to, f}, ID: int64(len(g.bindings))}, 1)
}

func (g *Graph) declare(name string, kind Type) Node {
	g.SetExchange(name, &Exchange{Name: name, Type: kind})
	return ExchangeNode(name)
}

func TestAnOpenWayToATopicWinsOverAStoppedOne(t *testing.T) {
	g := New()
	first, second, shared := g.declare("first", Fanout), g.declare("second", Fanout), g.declare("shared", Fanout)
	for _, edge := range [][2]Node{{"source", first}, {"source", second}, {first, shared}, {second, shared}, {shared, first}, {shared, "copies"}} {
		g.bind(edge[0], edge[1], Filter{})
	}
	stopped := errors.New("no right")
	route := func(stops ...Node) *Path {
		matches := g.NewWalk(func(b *Binding) error {
			if b.From == "source" && slices.Contains(stops, b.To) {
				return stopped
			}
			return nil
		}).FromTopic(g.From("source"), new(Message))
		require.Len(t, matches, 1)
		require.Equal(t, g.From("source")[0].ID, matches[0].First)
		return matches[0].Path
	}
	require.NoError(t, route(first).Stop)
	require.ErrorIs(t, route(first, second).Stop, stopped)
}

func TestOnlyCyclesThroughATopicAreFound(t *testing.T) {
	g := New()
	x, y := g.declare("x", Fanout), g.declare("y", Fanout)
	g.bind(x, y, Filter{})
	require.Nil(t, g.CycleWith(y, x))
	g.bind(x, "a", Filter{})
	g.bind("a", y, Filter{})
	require.Equal(t, []Node{y, x, "a", y}, g.CycleWith(y, x))
	require.Nil(t, g.CycleWith("b", x))
}

func TestAGraphForgetsWhatIsRemoved(t *testing.T) {
	g := New()
	x := g.declare("x", Topic)
	g.bind("a", x, Filter{Pattern: "a.*"})
	g.bind(x, "b", Filter{Pattern: "a.*"})
	g.bind(x, "c", Filter{Pattern: "a.*"})
	for _, b := range g.Bindings("") {
		g.SetBinding(b.Name, nil, 0)
	}
	require.Empty(t, g.nodes[x].patterns.children)
	g.SetExchange("x", nil)
	require.Equal(t, New(), g)
}

func BenchmarkMatch(b *testing.B) {
	for _, kind := range []Type{Direct, Topic} {
		for _, count := range []int{1000, 100_000} {
			b.Run(fmt.Sprintf("%s/bindings=%d", kind, count), func(b *testing.B) {
				g := New()
				x := g.declare("x", kind)
				for i := range count {
					f := Filter{Key: fmt.Sprintf("user.%06d.created", i)}
					if kind == Topic {
						f = Filter{Pattern: fmt.Sprintf("user.%06d.*", i)}
					}
					g.bind(x, Node(fmt.Sprint("topic", i)), f)
				}
				messages := make([]Message, 1000)
				for i := range messages {
					messages[i].Tag = fmt.Appendf(nil, "user.%06d.created", i*(count/len(messages)))
				}
				walk := g.NewWalk(func(*Binding) error { return nil })
				b.ReportAllocs()
				for i := 0; b.Loop(); i++ {
					if len(walk.FromExchange("x", &messages[i%len(messages)])) != 1 {
						b.Fatal("no match")
					}
				}
			})
		}
	}
}
