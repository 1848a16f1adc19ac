// Package limiting administers rate limits, circuit breakers and degradation (load shedding by an overloaded node). It lists and changes
// the limits of topics, groups and users, and shows which of them are being throttled. The broker enforces the limits.
package limiting
