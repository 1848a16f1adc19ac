// Package definitionscmd is `metaq definitions`: topics, groups, access rules, applications and alarm rules as one file.
package definitionscmd
