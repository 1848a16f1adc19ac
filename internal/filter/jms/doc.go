// Package jms evaluates JMS message selectors in the form in which RabbitMQ's JMS client sends them. The client parses the SQL itself, and
// puts the tree, written as an Erlang term, into the argument rjms_erlang_selector of a binding.
//
//	s, err := jms.Compile(`{'>',{'ident',<<"price">>},3}.`)
//	…
//	wanted := s.Match(func(name string) jms.Value { return jms.Int(5) })
//
// [Compile] splits the term into tokens (lexer.go) and builds a tree (parser.go), within the limits of package sql. [Selector.Match] walks
// the tree (eval.go); it allocates nothing and cannot fail. [Selector.String] writes it as SQL (format.go).
//
// A message matches if the result is TRUE. Where RabbitMQ's evaluator differs from the JMS specification, the specification applies:
//
//   - Values are not converted, except from integer to floating point. Every comparison of different types is FALSE, also <>. Text and
//     booleans have no order, so <, <=, > and >= are FALSE for them.
//   - BETWEEN is >= AND <=, and NOT BETWEEN is < OR >, also if a bound is NULL.
//   - Arithmetic is that of Java's long and double: 7 / 2 is 3, integers wrap around, and 1.0 / 0 is infinite.
//   - In LIKE, _ is one Unicode code point, and both wildcards match line ends.
//
// The specification leaves some cases open. Arithmetic on text or booleans, and an integer divided by the integer 0, give NULL. IN and LIKE
// are FALSE for a number or a boolean, and NOT IN and NOT LIKE are TRUE.
//
// The client groups arithmetic from the right: it sends the same term for a - b - c as for a - (b - c). The term is evaluated as it is, so
// users have to write (a - b) - c.
//
// The work for one message is proportional to [Selector.Weight] multiplied by the length of the message's headers, plus the size of the
// selector. A Selector is safe for concurrent use.
package jms
