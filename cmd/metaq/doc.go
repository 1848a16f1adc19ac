// Command metaq is the whole product in one program: the server, the tools that administrate it, a load generator and checks.
//
// Each command has a file of its own that reads its flags, calls one package and prints what it answers; it decides nothing. main.go
// has the exit codes (0 done, 1 it failed, 2 wrong usage), root.go the list of commands, and conventions.go what each gets in addition.
// Package internal/cli has what all of them share; a group of commands can be a package beside it.
//
// topic*.go, group*.go, message*.go, offset*.go, timer*.go and txn*.go talk to a server (package admin),
// doctor.go and log*.go read the disk of a server (package doctor) and outbox*.go that of an application.
//
// server.go turns the command line into settings and the process's shell (internal/daemon); package server puts a node together and runs it.
//
// Goroutines: those of the packages that a command uses. Files: none of its own.
package main
