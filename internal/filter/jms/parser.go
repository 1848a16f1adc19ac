package jms

import (
	"slices"
	"unicode/utf8"

	"github.com/metaqio/metaq/internal/filter/sql"
)

// parser builds the tree of a term. Its methods never return nil, but after an error the tree is incomplete.
type parser struct {
	lexer
	steps, names int
}

func (p *parser) selector() *node {
	root := p.expression(opLiteral, 0)
	p.expect(".")
	if p.next() < len(p.term) {
		p.unexpected(p.at, "the end")
	}
	return root
}

// expression reads an operand of parent, which is nested in depth operators.
func (p *parser) expression(parent op, depth int) *node {
	start := p.next()
	p.steps++
	if p.steps > sql.MaxSteps {
		p.fail(start, "the selector has more than %d operators, literals and names", sql.MaxSteps)
	}
	if !p.accept("{") {
		return &node{literal: p.literal()}
	}
	n := &node{op: p.operator()}
	// The client nests a chain of ANDs or of ORs, which counts as one level. The limit of steps bounds that recursion.
	chained := n.op == parent && (n.op == opAnd || n.op == opOr)
	if !chained && n.op != opName {
		depth++
	}
	if depth > sql.MaxDepth {
		p.fail(start, "the selector is nested more than %d levels deep", sql.MaxDepth)
	}
	p.expect(",")
	p.operands(n, depth)
	p.expect("}")
	return n
}

func (p *parser) literal() Value {
	start := p.next()
	if p.sees("<<") {
		return Text(p.text())
	}
	if number := p.number(); number.isNumber() {
		return number
	}
	if p.at == start {
		if atom := p.atom(); atom == "true" || atom == "false" {
			return Bool(atom == "true")
		}
	}
	p.unexpected(start, "an expression")
	return Value{}
}

func (p *parser) operator() op {
	start := p.next()
	o, known := operatorNamed(p.atom())
	if !known {
		p.unexpected(start, "an operator")
	}
	return o
}

func (p *parser) operands(n *node, depth int) {
	if n.op == opName {
		n.name = p.text()
		p.names++
		return
	}
	n.a = p.expression(n.op, depth)
	switch {
	case n.op == opNot || n.op == opIsNull || n.op == opNotNull:
	case n.op == opAdd && p.sees("}"):
		n.op = opPlus
	case n.op == opSubtract && p.sees("}"):
		n.op = opMinus
	case n.op == opIn || n.op == opNotIn:
		p.expect(",")
		n.list = p.list()
	case n.op == opLike || n.op == opNotLike:
		p.expect(",")
		n.pattern = p.pattern()
	default:
		p.expect(",")
		n.b = p.expression(n.op, depth)
		if n.op == opBetween || n.op == opNotBetween {
			p.expect(",")
			n.c = p.expression(n.op, depth)
		}
	}
}

func (p *parser) list() []string {
	p.expect("[")
	list := []string{p.text()}
	for p.accept(",") {
		list = append(list, p.text())
	}
	p.expect("]")
	slices.Sort(list)
	return slices.Compact(list)
}

// pattern reads the pattern of a LIKE and its escape character.
func (p *parser) pattern() *pattern {
	start := p.next()
	source := p.text()
	p.expect(",")
	at, escape := p.next(), ""
	if p.sees("<<") {
		escape = p.text()
		if utf8.RuneCountInString(escape) != 1 {
			p.fail(at, "ESCAPE needs exactly one character")
		}
	} else if p.atom() != "no_escape" {
		p.unexpected(at, "an escape character or 'no_escape'")
	}
	compiled, err := compilePattern(source, escape)
	if err != nil {
		p.fail(start, "%v", err)
	}
	return compiled
}
