package balance

import (
	"cmp"
	"crypto/md5" //nolint:gosec // what the other clients of a group use
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
)

// ConsistentHash implements RocketMQ's CONSISTENT_HASH strategy. name returns the text of a queue that is hashed.
func ConsistentHash[Q any](self string, members []string, queues []Q, name func(Q) string) (mine []Q) {
	type point struct {
		hash   uint64
		member string
	}
	const virtualNodes = 10
	ring := make([]point, 0, virtualNodes*len(members))
	for _, m := range members {
		for i := range virtualNodes {
			ring = append(ring, point{ringHash(fmt.Sprintf("%s-%d", m, i)), m})
		}
	}
	slices.SortFunc(ring, func(a, b point) int { return cmp.Compare(a.hash, b.hash) })
	for _, q := range queues {
		at := ringHash(name(q))
		i, _ := slices.BinarySearchFunc(ring, at, func(p point, h uint64) int { return cmp.Compare(p.hash, h) })
		if len(ring) > 0 && ring[i%len(ring)].member == self {
			mine = append(mine, q)
		}
	}
	return mine
}

// ringHash is that of RocketMQ's clients: the first four bytes of an MD5 sum, the lowest one last.
func ringHash(s string) uint64 {
	sum := md5.Sum([]byte(s)) //nolint:gosec // see the import
	return uint64(binary.BigEndian.Uint32(sum[:]))
}

// MachineRoom implements RocketMQ's MACHINE_ROOM strategy. broker returns the name of a queue's broker.
func MachineRoom[Q any](self string, members []string, queues []Q, broker func(Q) string, rooms []string) []Q {
	at, m := slices.Index(members, self), len(members)
	near := slices.DeleteFunc(slices.Clone(queues), func(q Q) bool {
		room, _, ok := strings.Cut(broker(q), "@")
		return !ok || !slices.Contains(rooms, room)
	})
	if at < 0 {
		return nil
	}
	each := len(near) / m
	mine := slices.Clone(near[at*each : (at+1)*each])
	if rest := m*each + at; rest < len(near) { // what cannot be shared evenly goes to the first ones
		mine = append(mine, near[rest])
	}
	return mine
}

// Nearby implements RocketMQ's MACHINE_ROOM_NEARBY strategy. broker returns the name of a queue's broker.
func Nearby[Q any](self string, members []string, queues []Q, broker func(Q) string, rule func(string, []string, []Q) []Q, roomOf func(string) string) (mine []Q) {
	inRoom := map[string][]Q{}
	var rooms []string
	for _, q := range queues {
		room := roomOf(broker(q))
		if inRoom[room] == nil {
			rooms = append(rooms, room)
		}
		inRoom[room] = append(inRoom[room], q)
	}
	slices.Sort(rooms)
	for _, room := range rooms {
		there := slices.DeleteFunc(slices.Clone(members), func(m string) bool { return roomOf(m) != room })
		switch {
		case len(there) == 0:
			mine = append(mine, rule(self, members, inRoom[room])...)
		case roomOf(self) == room:
			mine = append(mine, rule(self, there, inRoom[room])...)
		}
	}
	return mine
}
