// Package definitionscmd implements `metaq definitions`, which exports and imports topics, groups, queues, exchanges, bindings, access rules,
// approval requests and alarm rules as one file.
package definitionscmd
