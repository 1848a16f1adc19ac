// Package definitions has the declarative form of topics and groups that files and imports use. A definition describes a whole topic or
// group, and omits fields that have their default values.
package definitions
