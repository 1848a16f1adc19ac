// Package guess names the right form of a command line that a newcomer has guessed. It never runs one.
//
// words.go has the words of other tools: Kafka's, mqadmin, kcat, nats, kubectl, docker and rabbitmqctl. search.go finds the commands that the
// words of a line stand for in the whole tree, and rewrite.go carries the flags and arguments over to such a command.
package guess
