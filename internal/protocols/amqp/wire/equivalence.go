package wire

import "bytes"

// Equivalent reports whether RabbitMQ accepts b for an argument that was declared as a. The zero [Value] equals only itself.
//
// Integers and timestamps are compared by value, floating-point numbers by value, and strings and byte arrays by content. An integer never
// equals a floating-point number or a decimal. Tables and arrays need the same fields in the same order, and with the same types.
func Equivalent(a, b Value) bool {
	if x, negativeX, ok := wholeNumber(a); ok {
		y, negativeY, ok := wholeNumber(b)
		return ok && x == y && negativeX == negativeY
	}
	if x, ok := a.Float64(); ok {
		y, ok := b.Float64()
		return ok && (x == y || a.kind == b.kind && a.bits == b.bits) // a repeated declaration with NaN must succeed
	}
	if x, ok := a.Bytes(); ok {
		y, ok := b.Bytes()
		return ok && bytes.Equal(x, y)
	}
	switch {
	case a.kind.hasFields() && b.kind.hasFields():
		return equivalentFields(a, b)
	case a.kind != b.kind:
		return false
	case a.kind == KindBool:
		return (a.bits != 0) == (b.bits != 0)
	}
	return a.bits == b.bits
}

// wholeNumber returns an integer or a timestamp. The sign is separate because a timestamp has 64 unsigned bits.
func wholeNumber(v Value) (bits uint64, negative, ok bool) {
	if n, ok := v.Int64(); ok {
		return uint64(n), n < 0, true
	}
	return v.bits, false, v.kind == KindTimestamp
}

func equivalentFields(a, b Value) bool {
	x, y := a.data, b.data
	for a.kind == b.kind && len(x) > 0 && len(y) > 0 {
		nameX, valueX, restX, _ := cutField(x, a.kind)
		nameY, valueY, restY, _ := cutField(y, b.kind)
		if !bytes.Equal(nameX, nameY) || valueX.kind.canonical() != valueY.kind.canonical() || !Equivalent(valueX, valueY) {
			return false
		}
		x, y = restX, restY
	}
	return len(x) == 0 && len(y) == 0 // RabbitMQ does not tell an empty table from an empty array
}

// canonical returns the same kind for both letters of a 64-bit integer.
func (k Kind) canonical() Kind {
	if k == KindInt64Spec {
		return KindInt64
	}
	return k
}
