// Package clustercmd implements `metaq cluster`, with a file for each subcommand. The subcommands show and config work with any broker. The
// subcommands that operate a cluster call its nodes, with the cluster secret or with a user's login.
package clustercmd
