// Package definitionscmd implements `metaq definitions`, which exports and imports topics, groups, access rules, applications and alarm
// rules as one file.
package definitionscmd
