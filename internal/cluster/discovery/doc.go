// Package discovery finds the nodes of a cluster by one DNS name. SRV records are preferred to IP addresses. A node keeps its address for
// the life of its data folder, so the package uses IP addresses only after a clear answer that there are no SRV records. An ambiguous DNS
// answer is an error.
package discovery
