// Package definitions defines the declarative description of a topic or group, as used in the files of `metaq definitions` and in imports.
// A definition describes a whole topic or group, and omits fields that have their default values.
package definitions
