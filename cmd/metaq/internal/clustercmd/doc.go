// Package clustercmd implements `metaq cluster`, with a file for each subcommand. `metaq cluster show` and `metaq cluster config` work with
// any broker. The subcommands that administer a MetaQ cluster call the cluster's nodes, and authenticate with the secret that the nodes
// share or with a user's login.
package clustercmd
