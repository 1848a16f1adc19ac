// Package guess suggests the correct command line when a user types one that metaq does not know. It never runs the suggestion.
//
// words.go lists the vocabulary of other tools: Kafka's scripts, mqadmin, kcat, nats, kubectl, docker and rabbitmqctl. search.go searches
// the command tree for commands that match the typed words, and rewrite.go converts the flags and arguments for such a command.
package guess
