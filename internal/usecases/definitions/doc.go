// Package definitions defines the declarative description of a topic or group, as used in the files of `metaq definitions` and in imports.
// A definition describes a whole topic or group, and omits fields that have their default values. A [Plan] lists how a server differs from definitions.
package definitions
