// Package definitionscmd implements `metaq definitions`, which exports and imports topics, groups, access rules, applications for approval
// and alarm rules as one file.
package definitionscmd
