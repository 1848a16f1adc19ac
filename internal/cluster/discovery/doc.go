// Package discovery finds the nodes of a cluster by one DNS name. A node keeps its address for the life of its data folder, so an ambiguous
// DNS answer is an error, and never a reason to use another kind of address.
package discovery
