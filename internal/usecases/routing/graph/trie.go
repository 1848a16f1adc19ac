package graph

import (
	"bytes"
	"slices"
	"strings"
)

// The wildcards of a pattern.
const oneWord, anyWords = "*", "#"

// trie has patterns by their words.
type trie struct {
	children map[string]*trie
	pattern  string // that ends here; "" if none does
	repeats  bool   // its word is anyWords
}

func (t *trie) add(pattern string) {
	for word := range strings.SplitSeq(pattern, ".") {
		if t.children[word] == nil {
			if t.children == nil {
				t.children = map[string]*trie{}
			}
			t.children[word] = &trie{repeats: word == anyWords}
		}
		t = t.children[word]
	}
	t.pattern = pattern
}

// remove removes the pattern that has some words left.
func (t *trie) remove(words []string) {
	if len(words) == 0 {
		t.pattern = ""
		return
	}
	child := t.children[words[0]]
	child.remove(words[1:])
	if child.pattern == "" && len(child.children) == 0 {
		delete(t.children, words[0])
	}
}

// matcher runs a trie as a nondeterministic automaton, so that no pattern makes it backtrack. It keeps its memory for the next key.
type matcher struct{ states, next []*trie }

// match returns the nodes of the patterns that match a key, until the next call. An empty key has no words.
func (m *matcher) match(root *trie, key []byte) []*trie {
	m.states = enter(m.states[:0], root)
	for more := len(key) > 0; more && len(m.states) > 0; {
		var word []byte
		word, key, more = bytes.Cut(key, []byte{'.'})
		m.next = m.next[:0]
		for _, state := range m.states {
			if state.repeats {
				m.next = enter(m.next, state)
			}
			if string(word) != oneWord && string(word) != anyWords {
				m.next = enter(m.next, state.children[string(word)])
			}
			m.next = enter(m.next, state.children[oneWord])
		}
		m.states, m.next = m.next, m.states
	}
	return slices.DeleteFunc(m.states, func(state *trie) bool { return state.pattern == "" })
}

// enter adds a state, which may be nil, and those behind it that need no word. Only a repeating state can be reached twice.
func enter(states []*trie, state *trie) []*trie {
	for state != nil && !(state.repeats && slices.Contains(states, state)) {
		states, state = append(states, state), state.children[anyWords]
	}
	return states
}
