// Package clustercmd is `metaq cluster`, with a file for each command. Show and config work with any broker; the others talk to the nodes
// of a cluster and need its secret.
package clustercmd
