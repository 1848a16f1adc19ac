// Package spelling suggests the known name that is closest to a misspelled one, for "did you mean" hints.
package spelling
