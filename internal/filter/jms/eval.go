package jms

import "slices"

func (n *node) eval(header Lookup) Value {
	switch n.op {
	case opLiteral:
		return n.literal
	case opName:
		return header(n.name)
	}
	a := n.a.eval(header)
	switch n.op {
	case opAnd, opOr:
		decisive := n.op == opOr
		if a.is(decisive) {
			return a
		}
		return connect(decisive, a, n.b.eval(header))
	case opNot:
		if a.kind != kindBool {
			return Value{}
		}
		return Bool(a.is(false))
	case opIsNull, opNotNull:
		return Bool((a.kind == kindNull) == (n.op == opIsNull))
	case opIn, opNotIn, opLike, opNotLike:
		if a.kind == kindNull {
			return a
		}
		return Bool((a.kind == kindText && n.covers(a.text)) == (n.op == opIn || n.op == opLike))
	case opBetween:
		return connect(false, compare(opGreaterOrEqual, a, n.b.eval(header)), compare(opLessOrEqual, a, n.c.eval(header)))
	case opNotBetween:
		return connect(true, compare(opLess, a, n.b.eval(header)), compare(opGreater, a, n.c.eval(header)))
	case opPlus:
		return calculate(opMultiply, a, Int(1))
	case opMinus:
		return calculate(opMultiply, a, Int(-1))
	case opAdd, opSubtract, opMultiply, opDivide:
		return calculate(n.op, a, n.b.eval(header))
	default:
		return compare(n.op, a, n.b.eval(header))
	}
}

// covers reports whether the list of an IN or the pattern of a LIKE includes the text.
func (n *node) covers(text string) bool {
	if n.pattern != nil {
		return n.pattern.match(text)
	}
	_, found := slices.BinarySearch(n.list, text)
	return found
}

// connect is OR if TRUE is the decisive value, and otherwise AND. An operand that is no boolean counts as NULL.
func connect(decisive bool, a, b Value) Value {
	switch {
	case a.is(decisive) || b.is(decisive):
		return Bool(decisive)
	case a.is(!decisive) && b.is(!decisive):
		return Bool(!decisive)
	}
	return Value{}
}

func compare(o op, a, b Value) Value {
	switch {
	case a.kind == kindNull || b.kind == kindNull:
		return Value{}
	case a.kind == kindInt && b.kind == kindInt:
		return Bool(compareNumbers(o, a.int(), b.int()))
	case a.isNumber() && b.isNumber():
		return Bool(compareNumbers(o, a.float(), b.float()))
	case a.kind == b.kind && (o == opEqual || o == opNotEqual):
		return Bool((a == b) == (o == opEqual))
	}
	return Bool(false)
}

// compareNumbers does not use cmp.Compare, which gives NaN a place in the order.
func compareNumbers[N int64 | float64](o op, a, b N) bool {
	switch o {
	case opEqual:
		return a == b
	case opNotEqual:
		return a != b
	case opLess:
		return a < b
	case opLessOrEqual:
		return a <= b
	case opGreater:
		return a > b
	default:
		return a >= b
	}
}

func calculate(o op, a, b Value) Value {
	switch {
	case !a.isNumber() || !b.isNumber():
		return Value{}
	case a.kind == kindFloat || b.kind == kindFloat:
		return Float(calculateNumbers(o, a.float(), b.float()))
	case o == opDivide && b.int() == 0:
		return Value{}
	}
	return Int(calculateNumbers(o, a.int(), b.int()))
}

func calculateNumbers[N int64 | float64](o op, a, b N) N {
	switch o {
	case opAdd:
		return a + b
	case opSubtract:
		return a - b
	case opMultiply:
		return a * b
	default:
		return a / b
	}
}
