// Package balance implements the more complex strategies by which RocketMQ's clients divide queues among the members of a group. Each
// function returns the queues of one member, which its parameter self names.
package balance
