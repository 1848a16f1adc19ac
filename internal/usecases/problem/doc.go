// Package problem represents errors in HTTP responses as problem details (RFC 9457). A [Problem] has a stable code, a suggested next step
// and, if a limit was exceeded, the limit and its setting.
package problem
