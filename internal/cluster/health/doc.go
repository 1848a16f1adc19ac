// Package health defines the [Status] of a cluster, and evaluates it: how many failures the cluster survives, which zones may fail, how far
// a standby region (a copy for disasters) lags, and whether the nodes are ready for a change. The package does no I/O; package cluster
// collects the facts from the nodes.
//
// The JSON of these types is part of the HTTP API and of the commands' output, and their names are those of the OpenAPI schemas.
package health
