// Package problem is how errors look over HTTP: problem details (RFC 9457) with a stable code, the limit that was hit, its setting and a next step.
package problem
