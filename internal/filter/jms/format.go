package jms

import (
	"strconv"
	"strings"
)

// format writes the node as SQL, in parentheses if its precedence is below least.
func (n *node) format(b *strings.Builder, least int) {
	word, rank := operators[n.op].sql, operators[n.op].rank
	if rank < least {
		b.WriteByte('(')
		defer b.WriteByte(')')
	}
	switch n.op {
	case opLiteral:
		b.WriteString(formatLiteral(n.literal))
		return
	case opName:
		b.WriteString(formatName(n.name))
		return
	case opNot:
		b.WriteString(word + " ")
		n.a.format(b, rankOperand)
		return
	case opPlus, opMinus:
		b.WriteString(word)
		n.a.format(b, rankOperand)
		return
	}
	// SQL groups arithmetic from the left and the client from the right. With parentheses on both sides, they read the text alike.
	if n.op != opAnd && n.op != opOr {
		rank++
	}
	n.a.format(b, rank)
	b.WriteString(" " + word)
	if n.b != nil {
		b.WriteByte(' ')
		n.b.format(b, rank)
	}
	if n.c != nil {
		b.WriteString(" AND ")
		n.c.format(b, rank)
	}
	if n.list != nil {
		separator := " ("
		for _, text := range n.list {
			b.WriteString(separator + quote(text))
			separator = ", "
		}
		b.WriteByte(')')
	}
	if n.pattern != nil {
		b.WriteString(" " + quote(n.pattern.source))
		if n.pattern.escape != "" {
			b.WriteString(" ESCAPE " + quote(n.pattern.escape))
		}
	}
}

func formatLiteral(v Value) string {
	switch v.kind {
	case kindBool:
		return strings.ToUpper(strconv.FormatBool(v.is(true)))
	case kindInt:
		return strconv.FormatInt(v.int(), 10)
	case kindFloat:
		text := strconv.FormatFloat(v.float(), 'G', -1, 64)
		if !strings.ContainsAny(text, ".E") {
			text += ".0"
		}
		return text
	default:
		return quote(v.text)
	}
}

// formatName quotes a name that the client cannot have sent, so that it is not mistaken for an expression.
func formatName(name string) string {
	const first = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_$"
	if strings.IndexAny(name, first) == 0 && strings.Trim(name, first+digits+".") == "" {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }
