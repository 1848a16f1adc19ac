package cluster

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/cluster/wire"
	"github.com/metaqio/metaq/internal/storage/commitlog"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

const (
	// maxRepairTime is how long a leader keeps the lead while its readers wait for the repair of its log.
	maxRepairTime = 5 * time.Second
	// repairSilence is how long the other node may take to send or accept the next part of an answer.
	repairSilence = 10 * time.Second
	// maxRepairBytes bounds an answer. It is more than a shard asks for.
	maxRepairBytes = 1 << 30
)

// repairRequest asks for the bytes of the log from a position on, or for the record that begins there.
type repairRequest struct {
	Position message.Position `json:"position"`
	Bytes    int32            `json:"bytes"`
	Record   bool             `json:"record,omitempty"`
}

// repairAnswer precedes the bytes. An error does not exclude some.
type repairAnswer struct {
	Bytes   int    `json:"bytes"`
	CRC     uint32 `json:"crc"`
	Error   string `json:"error,omitempty"`
	Dropped bool   `json:"dropped,omitempty"` // the replica lacks the bytes for good
}

// serveRepair answers one request of a replica whose log is damaged.
func (r *Replica) serveRepair(_ uint64, c net.Conn) {
	defer c.Close()
	c.SetDeadline(time.Now().Add(repairSilence))
	var q repairRequest
	if wire.ReadJSON(c, &q) != nil || q.Position < 0 || q.Bytes <= 0 {
		return
	}
	var b []byte
	var err error
	s := r.shard.Load()
	if q.Record {
		b, err = s.RecordForPeer(entry.Location{Position: q.Position, Size: q.Bytes})
	} else {
		b, err = s.ReadForPeer(r.life, commitlog.Span{From: q.Position, To: q.Position + message.Position(q.Bytes)})
	}
	_ = writeRepair(c, b, err) // the other node notices
}

func writeRepair(c net.Conn, b []byte, failure error) error {
	a := repairAnswer{Bytes: len(b), CRC: crc32.ChecksumIEEE(b), Dropped: errors.Is(failure, commitlog.ErrDropped)}
	if failure != nil {
		a.Error = failure.Error()
	}
	c.SetDeadline(time.Now().Add(repairSilence))
	if err := wire.WriteJSON(c, a); err != nil {
		return err
	}
	for part := range slices.Chunk(b, wire.MaxChunk) {
		c.SetDeadline(time.Now().Add(repairSilence))
		if _, err := c.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// readRepair reads the answer to a request for so many bytes.
func readRepair(c net.Conn, limit int) ([]byte, error) {
	var a repairAnswer
	if err := wire.ReadJSON(c, &a); err != nil {
		return nil, err
	}
	if a.Bytes < 0 || a.Bytes > limit {
		return nil, fmt.Errorf("it sends %d bytes in place of %d", a.Bytes, limit)
	}
	b := make([]byte, a.Bytes)
	for part := range slices.Chunk(b, wire.MaxChunk) {
		c.SetDeadline(time.Now().Add(repairSilence))
		if _, err := io.ReadFull(c, part); err != nil {
			return nil, err
		}
	}
	switch {
	case crc32.ChecksumIEEE(b) != a.CRC:
		return nil, errors.New("the network has damaged its answer")
	case a.Dropped:
		return nil, commitlog.ErrDropped
	case a.Error != "":
		return b, errors.New(a.Error)
	}
	return b, nil
}

// askRepair sends a request to another node. A release without repairs refuses the stream.
func (r *Replica) askRepair(ctx context.Context, id uint64, q repairRequest) ([]byte, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(r.life, stop)()
	c, err := r.node.Dial(ctx, id, r.purpose(purposeRepair))
	if err != nil {
		return nil, err
	}
	c = wire.Bind(ctx, c)
	defer c.Close()
	c.SetDeadline(time.Now().Add(repairSilence))
	if err := wire.WriteJSON(c, q); err != nil {
		return nil, err
	}
	return readRepair(c, int(q.Bytes))
}

// repairPeers returns the replicas on the nodes with some ids, without this node's.
func (r *Replica) repairPeers(ids []uint64) (peers []shard.Peer) {
	for _, id := range ids {
		if id == r.node.Self().ID {
			continue
		}
		m, _ := r.node.Member(id)
		peers = append(peers, shard.Peer{
			Peer: commitlog.Peer{Name: m.Address, Read: func(ctx context.Context, s commitlog.Span) ([]byte, error) {
				return r.askRepair(ctx, id, repairRequest{Position: s.From, Bytes: int32(min(s.To-s.From, maxRepairBytes))})
			}},
			Record: func(ctx context.Context, at entry.Location) ([]byte, error) {
				return r.askRepair(ctx, id, repairRequest{Position: at.Position, Bytes: at.Size, Record: true})
			},
		})
	}
	return peers
}

// RepairAtStart fetches the damaged frames because of which a shard could not be opened from any node that has them. It reports whether
// they are intact now; the shard is then to be opened again, which may find further damage.
func (n *Node) RepairAtStart(ctx context.Context, name string, o shard.Options, cause error) bool {
	r := n.control
	if name != r.name {
		r = n.NewReplica(name)
		defer r.stop()
	}
	var ids []uint64
	for _, m := range n.record.Load().Known {
		ids = append(ids, m.ID)
	}
	repaired, err := shard.RepairLog(ctx, o, cause, r.repairPeers(ids))
	if err != nil {
		n.opts.Throttled.Warn("a damaged part of the log could not be fetched from another node", "shard", name, "error", err)
	}
	return repaired
}
