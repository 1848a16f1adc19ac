package cluster

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"net"

	"github.com/metaqio/metaq/internal/storage/raftlog"
)

// A node sends each other node one heartbeat for all shards that are idle: see [raftlog.Beat]. Its payload has, for each shard, the name's length and the
// name, then the fork, the term, the index and whether the sender leads, as varints.

// shardBeat is one shard's part of a heartbeat.
type shardBeat struct {
	shard []byte
	fork  uint64
	raftlog.Beat
}

func (b shardBeat) append(dst []byte) []byte {
	leads := uint64(0)
	if b.Leads {
		leads = 1
	}
	dst = append(binary.AppendUvarint(dst, uint64(len(b.shard))), b.shard...)
	for _, number := range []uint64{b.fork, b.Term, b.Index, leads} {
		dst = binary.AppendUvarint(dst, number)
	}
	return dst
}

// parseBeat reads the first beat of a payload. The error is [raftlog.ErrMessage].
func parseBeat(payload []byte) (b shardBeat, rest []byte, err error) {
	length, size := binary.Uvarint(payload)
	if size <= 0 || length > uint64(len(payload)-size) {
		return b, nil, fmt.Errorf("%w: the name in a heartbeat is cut off", raftlog.ErrMessage)
	}
	b.shard, rest = payload[size:size+int(length)], payload[size+int(length):]
	var numbers [4]uint64
	for i := range numbers {
		if numbers[i], size = binary.Uvarint(rest); size <= 0 {
			return b, nil, fmt.Errorf("%w: a heartbeat is cut off", raftlog.ErrMessage)
		}
		rest = rest[size:]
	}
	b.fork, b.Beat = numbers[0], raftlog.Beat{Term: numbers[1], Index: numbers[2], Leads: numbers[3] == 1}
	return b, rest, nil
}

func (n *Node) sendBeats() {
	self, replicas := n.Self().ID, n.attached()
	for id := range n.view.Load().peers {
		if id == self {
			continue
		}
		payload := make([]byte, 0, 24*len(replicas))
		for _, r := range replicas {
			s := r.shard.Load()
			if b, ok := s.Beat(id); ok && s.Running() {
				payload = shardBeat{[]byte(r.name), uint64(r.fork), b}.append(payload)
			}
		}
		if len(payload) > 0 {
			n.control.send(route{to: id, purpose: purposeBeat}, raftlog.NodeHeartbeat(self, id, payload))
		}
	}
}

// receiveBeats gives the beats of a stream to their shards.
func (n *Node) receiveBeats(from uint64, c net.Conn) {
	n.control.consume(from, c, func(_ context.Context, c net.Conn) error {
		for in, d := bufio.NewReader(c), new(decoder); ; {
			m, err := d.read(in)
			if err == nil {
				n.advanceClock() // ticks that were left for later precede the beats
				err = n.hearBeats(from, m.Payload())
			}
			if err != nil {
				return err
			}
		}
	})
}

func (n *Node) hearBeats(from uint64, payload []byte) (err error) {
	for replicas := n.attached(); len(payload) > 0; {
		var b shardBeat
		if b, payload, err = parseBeat(payload); err != nil {
			return err
		}
		for _, r := range replicas {
			if r.name == string(b.shard) && uint64(r.fork) == b.fork {
				r.shard.Load().HearBeat(from, b.Beat)
			}
		}
	}
	return nil
}
