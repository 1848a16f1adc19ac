package wire

import (
	"fmt"
	"math"
	"strings"
)

// String formats t for people.
func (t Table) String() string { return TableValue(t).String() }

// String formats a value of any kind for people. The zero Value is "none".
func (v Value) String() string {
	var b strings.Builder
	v.format(&b)
	return b.String()
}

func (v Value) format(b *strings.Builder) {
	switch v.kind {
	case 0:
		b.WriteString("none")
	case KindVoid:
		b.WriteString("void")
	case KindBool:
		fmt.Fprint(b, v.bits != 0)
	case KindFloat32:
		fmt.Fprint(b, math.Float32frombits(uint32(v.bits)))
	case KindFloat64:
		fmt.Fprint(b, math.Float64frombits(v.bits))
	case KindDecimal:
		scale, unscaled, _ := v.Decimal()
		fmt.Fprintf(b, "%de-%d", unscaled, scale)
	case KindTimestamp:
		fmt.Fprint(b, v.bits)
	case KindString, KindBytes:
		b.Write(v.data)
	case KindArray, KindTable:
		v.formatFields(b)
	default:
		n, _ := v.Int64()
		fmt.Fprint(b, n)
	}
}

func (v Value) formatFields(b *strings.Builder) {
	brackets := "[]"
	if v.kind == KindTable {
		brackets = "{}"
	}
	b.WriteByte(brackets[0])
	for rest := v.data; len(rest) > 0; {
		var name []byte
		var field Value
		name, field, rest, _ = cutField(rest, v.kind)
		if v.kind == KindTable {
			b.Write(name)
			b.WriteString(": ")
		}
		field.format(b)
		if len(rest) > 0 {
			b.WriteString(", ")
		}
	}
	b.WriteByte(brackets[1])
}
