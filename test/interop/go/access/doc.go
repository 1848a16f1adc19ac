// Command access tests access control: it tries each operation of the official Go client with each kind of credentials, and prints the
// outcomes. With -setup, it creates the users, rules, topics and groups that this program and its counterparts for other clients need. See
// ../../README.md.
package main
