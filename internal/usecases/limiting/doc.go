// Package limiting has the use cases of rate limits, circuit breakers and degradation. It lists and changes the limits of topics, groups
// and users, and shows which of them are being throttled. The broker enforces the limits.
package limiting
