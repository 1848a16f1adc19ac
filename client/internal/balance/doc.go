// Package balance has the longer of the rules by which RocketMQ's clients divide queues among the members of a group. Each returns the queues of self.
package balance
