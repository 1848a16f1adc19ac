package jms

type op uint8

const (
	opLiteral op = iota
	opName
	opOr
	opAnd
	opNot
	opEqual
	opNotEqual
	opLess
	opLessOrEqual
	opGreater
	opGreaterOrEqual
	opBetween
	opNotBetween
	opIsNull
	opNotNull
	opIn
	opNotIn
	opLike
	opNotLike
	opAdd
	opSubtract
	opMultiply
	opDivide
	opPlus
	opMinus
)

// Precedence in SQL, from the weakest.
const (
	rankOr = iota
	rankAnd
	rankNot
	rankComparison
	rankSum
	rankProduct
	rankSign
	rankOperand
)

// operators has the atom with which the client names each operator, and how SQL writes it.
var operators = [...]struct {
	atom, sql string
	rank      int
}{
	opLiteral:        {"", "", rankOperand},
	opName:           {"ident", "", rankOperand},
	opOr:             {"or", "OR", rankOr},
	opAnd:            {"and", "AND", rankAnd},
	opNot:            {"not", "NOT", rankNot},
	opEqual:          {"=", "=", rankComparison},
	opNotEqual:       {"<>", "<>", rankComparison},
	opLess:           {"<", "<", rankComparison},
	opLessOrEqual:    {"<=", "<=", rankComparison},
	opGreater:        {">", ">", rankComparison},
	opGreaterOrEqual: {">=", ">=", rankComparison},
	opBetween:        {"between", "BETWEEN", rankComparison},
	opNotBetween:     {"not_between", "NOT BETWEEN", rankComparison},
	opIsNull:         {"is_null", "IS NULL", rankComparison},
	opNotNull:        {"not_null", "IS NOT NULL", rankComparison},
	opIn:             {"in", "IN", rankComparison},
	opNotIn:          {"not_in", "NOT IN", rankComparison},
	opLike:           {"like", "LIKE", rankComparison},
	opNotLike:        {"not_like", "NOT LIKE", rankComparison},
	opAdd:            {"+", "+", rankSum},
	opSubtract:       {"-", "-", rankSum},
	opMultiply:       {"*", "*", rankProduct},
	opDivide:         {"/", "/", rankProduct},
	opPlus:           {"+", "+", rankSign},
	opMinus:          {"-", "-", rankSign},
}

// operatorNamed returns the first operator with this atom, so + and - are the ones with two operands.
func operatorNamed(atom string) (op, bool) {
	for o := opName; int(o) < len(operators); o++ {
		if operators[o].atom == atom {
			return o, true
		}
	}
	return 0, false
}

// node is an operator with its operands, a literal or the name of a header.
type node struct {
	op      op
	a, b, c *node    // the operands
	literal Value    // of opLiteral
	name    string   // of opName
	list    []string // of IN, sorted
	pattern *pattern // of LIKE
}
