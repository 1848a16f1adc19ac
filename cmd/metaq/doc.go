// Command metaq is the whole product in one program: the server, the administration tools, a load generator and diagnostics.
//
// Each command has its own file, which parses the flags, calls one package and prints the result; commands contain no business logic.
// main.go defines the exit codes (0 success, 1 failure, 2 wrong usage), root.go lists the commands, and conventions.go adds the flags that
// the commands have in common. Shared code is in cmd/metaq/internal/cli, and larger groups of commands have their own packages in
// cmd/metaq/internal.
//
// topic*.go, group*.go, message*.go, offset*.go, timer*.go and txn*.go call a server (package client/admin). doctor.go and log*.go read a
// server's data folder (package doctor), and outbox*.go reads the outbox file in which an application's client keeps unsent messages.
//
// server.go converts the command line into settings and sets up the process (internal/daemon). Package server assembles and runs the node.
//
// Goroutines: only those of the packages that a command uses. Files: none of its own.
package main
