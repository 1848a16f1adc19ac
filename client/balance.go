package client

import (
	"fmt"
	"slices"

	"github.com/metaqio/metaq/client/internal/balance"
	"github.com/metaqio/metaq/client/internal/namespace"
	"github.com/metaqio/metaq/message"
)

// Balance shares the queues of a topic among the members of a group. Every member computes the same from the same sorted lists; it gives the
// queues of self, which is one of members. Their topics are named as the servers know them, with the namespace.
type Balance func(self string, members []string, queues []Queue) []Queue

// Average gives each member queues that lie side by side, as many as the others have, or one more. It is AVG of RocketMQ's clients.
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

// Circle deals the queues out like cards. It is AVG_BY_CIRCLE.
func Circle(self string, members []string, queues []Queue) (mine []Queue) {
	at := slices.Index(members, self)
	for i, q := range queues {
		if at >= 0 && i%len(members) == at {
			mine = append(mine, q)
		}
	}
	return mine
}

// ConsistentHash moves few queues when members come and go. It is CONSISTENT_HASH, with ten places on the ring for each member.
func ConsistentHash(self string, members []string, queues []Queue) (mine []Queue) {
	return balance.ConsistentHash(self, members, queues, func(q Queue) string {
		return fmt.Sprintf("MessageQueue [topic=%s, brokerName=%s, queueId=%d]", q.Topic, q.Broker, q.ID)
	})
}

// Fixed gives this member certain queues, whoever else there is. It is CONFIG. Unless some of them are the group's retry queues, these are
// shared by [Average]: else nobody would get the messages that have failed.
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

// MachineRoom uses only brokers in certain rooms, whose names are room@broker. It is MACHINE_ROOM.
func MachineRoom(rooms ...string) Balance {
	return func(self string, members []string, queues []Queue) []Queue {
		return balance.MachineRoom(self, members, queues, brokerOf, rooms)
	}
}

// Nearby has queues consumed in their own room, by rule there; rooms without members are shared by all. roomOf tells the rooms of a member's id and of a
// broker's name. It is MACHINE_ROOM_NEARBY.
func Nearby(rule Balance, roomOf func(name string) string) Balance {
	return func(self string, members []string, queues []Queue) (mine []Queue) {
		return balance.Nearby(self, members, queues, brokerOf, rule, roomOf)
	}
}

func brokerOf(q Queue) string { return q.Broker }
