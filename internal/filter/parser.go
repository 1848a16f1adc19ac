package filter

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/metaqio/metaq/internal/filter/sql"
	"github.com/metaqio/metaq/message"
)

// Types of expressions, in any case of letters. The empty type means TypeTag.
const (
	TypeTag   = "TAG"
	TypeSQL92 = "SQL92"
)

// IsTag reports whether expressions of a type are about tags.
func IsTag[T string | []byte](typ T) bool {
	return len(typ) == 0 || strings.EqualFold(string(typ), TypeTag)
}

// ErrUnsupported marks an expression of a type that this broker does not evaluate.
var ErrUnsupported = errors.New("expressions of this type are not evaluated")

// maxTags bounds the tags of one expression.
const maxTags = 1000

// The limits of a Parser's cache: the number of expressions, and the bytes of their texts.
const (
	maxKnown      = 1000
	maxKnownBytes = 4 << 20
)

// Parser reads expressions. The zero value is ready; any goroutine may use it.
type Parser struct {
	mu    sync.RWMutex // guards the following
	known map[string]compiled
	bytes int // of the texts in known
}

// compiled is the cached result of compiling a SQL92 expression.
type compiled struct {
	e   *sql.Expression
	err error
}

// Parse parses an expression. For type TAG it is "*" or empty for all messages, or tags joined by "||". For type SQL92 it is a condition.
// Any other type gives [ErrUnsupported]. Other errors say what is wrong with the expression, for SQL92 with the position ([sql.Error]).
func (p *Parser) Parse(typ, expression []byte) (Filter, error) {
	switch {
	case IsTag(typ):
		return parseTags(string(expression))
	case strings.EqualFold(string(typ), TypeSQL92):
		e, err := p.compile(expression)
		return Filter{condition: e}, err
	}
	return Filter{}, fmt.Errorf("%w: %s", ErrUnsupported, typ)
}

// compile returns the compiled form of a condition, from the cache if possible.
func (p *Parser) compile(text []byte) (*sql.Expression, error) {
	p.mu.RLock()
	c, ok := p.known[string(text)]
	p.mu.RUnlock()
	if !ok {
		c.e, c.err = sql.Compile(string(text))
		if len(text) <= sql.MaxLength { // longer ones are refused at once
			p.remember(string(text), c)
		}
	}
	return c.e, c.err
}

// remember caches a result. A full cache is cleared: subscriptions keep the expressions in use, and the others are compiled again when
// needed.
func (p *Parser) remember(text string, c compiled) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.known == nil || len(p.known) == maxKnown || p.bytes+len(text) > maxKnownBytes {
		p.known, p.bytes = map[string]compiled{}, 0
	}
	if _, ok := p.known[text]; !ok {
		p.bytes += len(text)
	}
	p.known[text] = c
}

func parseTags(expression string) (Filter, error) {
	if e := strings.TrimSpace(expression); e == "" || e == "*" {
		return Filter{}, nil
	}
	var f Filter
	for part := range strings.SplitSeq(expression, "||") {
		// Clients disagree on whether a blank outside ASCII is part of a tag, so both readings match.
		for _, tag := range slices.Compact([]string{strings.TrimSpace(part), strings.TrimFunc(part, isBlank)}) {
			if tag == "" {
				continue
			}
			if len(f.tags) == maxTags {
				return Filter{}, fmt.Errorf("the expression has more than %d tags", maxTags)
			}
			f.tags = append(f.tags, tag)
			f.codes = append(f.codes, message.TagHash([]byte(tag)))
		}
	}
	if len(f.tags) == 0 {
		return Filter{}, fmt.Errorf("the expression %q names no tag", expression)
	}
	slices.Sort(f.codes)
	return f, nil
}
