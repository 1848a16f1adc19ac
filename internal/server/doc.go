// Package server is a complete node. It assembles the broker, the name server and the protocol servers from the settings, and runs them in
// one process.
//
// [Open] opens the ports, locks the data folder and recovers the data. [Server.Run] serves until its context ends, and [Server.Close]
// releases everything. [Run] does all three. Apart from the protocols added by [Register], the package has no global state, so one process
// can run any number of nodes. cmd/metaq adds the command line and signal handling. The public packages metaq and metaqtest add an API for
// other programs and their tests.
//
// If the setting "join" names other nodes, Open waits until the node belongs to a cluster. Settings that were changed over the network are
// read from the recovered log.
//
// Goroutines: the components' goroutines, while Run runs. Files: the components' files below the data folder, and the ready file, which
// tells other programs that the node serves, and on which ports.
package server
