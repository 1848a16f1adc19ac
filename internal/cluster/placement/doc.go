// Package placement decides which nodes keep and lead the shards of a cluster. It only computes; package cluster makes it so.
package placement
