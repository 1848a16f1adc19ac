// Package spelling finds the known name that somebody has probably meant by a wrong one.
package spelling
