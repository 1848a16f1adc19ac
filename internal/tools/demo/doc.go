// Package demo generates the traffic of a small shop, for `metaq demo` and the manual's screenshots. The shop's consumer groups show each
// state that an operator meets: healthy, slow, stuck and failing.
package demo
