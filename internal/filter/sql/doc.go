// Package sql evaluates the SQL92 expressions with which consumers select messages by their properties. It implements exactly the subset of
// SQL that RocketMQ's parser and evaluator define.
//
//	e, err := sql.Compile("price > 3 AND color IN ('red', 'blue')")
//	…
//	wanted := e.Match(record.Properties)
//
// [Compile] does all the work that is needed only once: lexer.go splits the text into tokens, grammar.y (compiled by goyacc to
// zz_generated_parser.go) parses them, and build.go checks the operands and builds a tree of nodes. An invalid expression gives an [Error]
// with the position and the reason. [Expression.Match] walks the tree (eval.go); it allocates nothing and cannot fail.
//
// A property is a string, or NULL if the message lacks it. The string is converted to the type that it is compared with (value.go): to an
// integer for 3, to a floating-point number for 3.0, and to a boolean for TRUE. If a string cannot be converted to a number, the message
// does not match, regardless of any enclosing OR or NOT. AND, OR and NOT use three-valued logic, and a message matches only if the result
// is TRUE.
//
// The length, the depth and the number of operators of an expression are limited, and there are no loops or wildcards. Each operator scans
// the properties at most once, so the work for one message is at most [Expression.Weight] multiplied by the length of the message's
// properties.
//
// An Expression is safe for concurrent use.
package sql

// goyacc writes a temporary file that is then renamed, so that a concurrent build never reads a partly written parser.
//go:generate env GOWORK=off go tool -modfile=../../../tools/go.mod goyacc -l -v "" -o parser.tmp grammar.y
//go:generate mv parser.tmp zz_generated_parser.go
