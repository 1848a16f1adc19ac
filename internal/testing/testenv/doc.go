// Package testenv provides what tests need from their environment: the metaq binary, certificates, and a common rule for skipping a test
// when a tool or a permission is missing.
package testenv
