package replication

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

// ShardBeat is one shard's part of a heartbeat.
type ShardBeat struct {
	Shard []byte
	Fork  uint64
	raftlog.Beat
}

// Append adds the beat to a payload.
func (b ShardBeat) Append(dst []byte) []byte {
	leads := uint64(0)
	if b.Leads {
		leads = 1
	}
	dst = append(binary.AppendUvarint(dst, uint64(len(b.Shard))), b.Shard...)
	for _, number := range []uint64{b.Fork, b.Term, b.Index, leads} {
		dst = binary.AppendUvarint(dst, number)
	}
	return dst
}

// ParseBeat reads the first beat of a payload. The error is [raftlog.ErrMessage].
func ParseBeat(payload []byte) (b ShardBeat, rest []byte, err error) {
	length, size := binary.Uvarint(payload)
	if size <= 0 || length > uint64(len(payload)-size) {
		return b, nil, fmt.Errorf("%w: the name in a heartbeat is cut off", raftlog.ErrMessage)
	}
	b.Shard, rest = payload[size:size+int(length)], payload[size+int(length):]
	var numbers [4]uint64
	for i := range numbers {
		if numbers[i], size = binary.Uvarint(rest); size <= 0 {
			return b, nil, fmt.Errorf("%w: a heartbeat is cut off", raftlog.ErrMessage)
		}
		rest = rest[size:]
	}
	b.Fork, b.Beat = numbers[0], raftlog.Beat{Term: numbers[1], Index: numbers[2], Leads: numbers[3] == 1}
	return b, rest, nil
}

// ReceiveHeartbeats calls hear with the payload of each heartbeat, until the stream breaks or hear fails. It closes the stream.
func (from Source) ReceiveHeartbeats(ctx context.Context, hear func(payload []byte) error) error {
	return from.consume(ctx, func(_ context.Context, c net.Conn) error {
		for in, d := bufio.NewReader(c), new(decoder); ; {
			m, err := d.read(in)
			if err == nil {
				err = hear(m.Payload())
			}
			if err != nil {
				return err
			}
		}
	})
}
