// Package localcluster runs MetaQ servers as processes on this machine, and injects faults into them. It serves commands and tests alike,
// and works with the binary of any release.
//
//   - A [Node] is a server with a folder and an address, which it keeps over restarts.
//   - A [Cluster] is one node, or several that join each other.
//   - A [Process] is one run of a node, or of any other program. It can be stopped, killed and frozen, and its log can be read.
//   - A [Network] has a Linux network namespace for each node, so that the links between nodes can be cut.
//
// The package knows only the server's flags, its ready file (which lists the ports once the server serves) and its log. To learn the state
// of shards and leaders, callers query the servers themselves.
//
// Freezing (suspending) a process and creating a [Network] need Linux; elsewhere they return [errors.ErrUnsupported]. On Linux, the kernel
// also kills the processes when their parent ends.
package localcluster
