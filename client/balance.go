package client

import (
	"fmt"
	"slices"

	"github.com/metaqio/metaq/client/internal/balance"
	"github.com/metaqio/metaq/client/internal/namespace"
	"github.com/metaqio/metaq/message"
)

// Balance divides the queues of a topic among the members of a group. members has the client IDs of all members, and self is the ID of this
// one. The function returns the queues that self should consume. Every member must compute the same assignment from the same sorted lists.
// The topic names in queues include the namespace.
type Balance func(self string, members []string, queues []Queue) []Queue

// Average is a [Balance] that gives each member a contiguous range of queues. The ranges differ in size by at most one. RocketMQ's clients
// call it AVG.
func Average(self string, members []string, queues []Queue) []Queue {
	at, m, n := slices.Index(members, self), len(members), len(queues)
	if at < 0 {
		return nil
	}
	each, more := n/m, n%m
	from := at*each + min(at, more)
	if at < more {
		each++
	}
	return queues[from : from+each]
}

// Circle is a [Balance] that assigns queues round-robin. RocketMQ's clients call it AVG_BY_CIRCLE.
func Circle(self string, members []string, queues []Queue) (mine []Queue) {
	at := slices.Index(members, self)
	for i, q := range queues {
		if at >= 0 && i%len(members) == at {
			mine = append(mine, q)
		}
	}
	return mine
}

// ConsistentHash is a [Balance] that moves few queues when members join or leave. Each member has ten virtual nodes on the hash ring.
// RocketMQ's clients call it CONSISTENT_HASH.
func ConsistentHash(self string, members []string, queues []Queue) (mine []Queue) {
	return balance.ConsistentHash(self, members, queues, func(q Queue) string {
		return fmt.Sprintf("MessageQueue [topic=%s, brokerName=%s, queueId=%d]", q.Topic, q.Broker, q.ID)
	})
}

// Fixed returns a [Balance] that assigns the given queues to this member, regardless of other members. RocketMQ's clients call it CONFIG.
// If none of them is a retry queue, the group's retry queues are divided by [Average], so that failed messages are still consumed.
func Fixed(mine ...Queue) Balance {
	return func(self string, members []string, queues []Queue) []Queue {
		retries := func(q Queue) bool { return message.IsRetryTopic(q.Topic) }
		if slices.ContainsFunc(queues, retries) && !slices.ContainsFunc(mine, retries) {
			return Average(self, members, queues)
		}
		return slices.DeleteFunc(slices.Clone(queues), func(q Queue) bool {
			plain := Queue{Topic: namespace.Of(q.Topic).Unwrap(q.Topic), Broker: q.Broker, ID: q.ID}
			return !slices.Contains(mine, q) && !slices.Contains(mine, plain)
		})
	}
}

// MachineRoom returns a [Balance] that uses only the brokers in the given data centers ("machine rooms"). Broker names must have the form
// room@broker. RocketMQ's clients call it MACHINE_ROOM.
func MachineRoom(rooms ...string) Balance {
	return func(self string, members []string, queues []Queue) []Queue {
		return balance.MachineRoom(self, members, queues, brokerOf, rooms)
	}
}

// Nearby returns a [Balance] that divides each data center's queues among the members in that data center, using the strategy given as
// rule. Queues in a data center without members are shared by all. roomOf returns the data center of a member ID or a broker name.
// RocketMQ's clients call it MACHINE_ROOM_NEARBY.
func Nearby(rule Balance, roomOf func(name string) string) Balance {
	return func(self string, members []string, queues []Queue) (mine []Queue) {
		return balance.Nearby(self, members, queues, brokerOf, rule, roomOf)
	}
}

func brokerOf(q Queue) string { return q.Broker }
