// Package limiting has the use cases of rate limits and degradation: it lists and changes the limits of topics, groups and users, and shows who is
// slowed. The broker enforces the limits.
package limiting
