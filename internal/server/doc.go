// Package server is a whole node: it puts broker, name server and doors together, as the settings say, and runs them in one process.
//
// [Open] opens the ports, takes the data folder and recovers what is in it; [Server.Run] serves until its context ends; [Server.Close] gives
// everything back. [Run] is all three. Nothing here is global: any number of nodes can live in one process. The program (cmd/metaq) adds
// the command line and signals, the public packages metaq and metaqtest a surface for other programs and their tests.
//
// With the setting join, Open waits until the node belongs to a cluster. Settings that were changed over the network are read from the log.
//
// Goroutines: those of the parts, while Run runs. Files: those of the parts, below the data folder, and the ready file.
package server
