package cluster

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/metaqio/metaq/internal/cluster/wire"
	"github.com/metaqio/metaq/internal/storage/shard"
	"github.com/metaqio/metaq/message"
)

// purposeDisk is the stream for one [shard.DiskReport]. The answer is the start of the leader's log. Nodes below their disk limits send nothing.
const purposeDisk = "disk"

type diskRequest struct {
	Shard string `json:"shard"`
	shard.DiskReport
}

// startDiskReports sends the replica's reports to its leader until the replica is closed, and has the node accept those of other nodes.
func (r *Replica) startDiskReports(s *shard.Shard) {
	r.node.Handle(purposeDisk, r.node.serveDiskReport)
	r.spawn(func() {
		for {
			select {
			case <-r.life.Done():
				return
			case report := <-s.DiskReports().Outgoing():
				if err := r.sendDiskReport(s, report); err != nil && r.life.Err() == nil {
					r.node.opts.Throttled.Warn("the leader has not got the report of this node's full disk",
						"shard", r.name, "disk_use", report.Use, "error", err)
				}
			}
		}
	})
}

func (r *Replica) sendDiskReport(s *shard.Shard, report shard.DiskReport) error {
	leader := s.Status().Leader
	if leader == 0 || leader == r.node.Self().ID {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.life, surveyTime)
	defer cancel()
	c, err := r.node.Dial(ctx, leader, purposeDisk)
	if err != nil {
		return err
	}
	defer c.Close()
	var start message.Position
	if err := wire.Within(ctx, c, func() error { return wire.Exchange(c, diskRequest{r.name, report}, &start) }); err != nil {
		return err
	}
	s.FollowLeaderStart(start)
	return nil
}

func (n *Node) serveDiskReport(from uint64, c net.Conn) {
	defer c.Close()
	c.SetDeadline(time.Now().Add(surveyTime))
	var request diskRequest
	if wire.ReadJSON(c, &request) != nil {
		return
	}
	var start message.Position
	for _, r := range n.attached() {
		if r.name != request.Shard {
			continue
		}
		if own := r.state(); own.Leading && slices.Contains(own.members(), from) {
			sender, _ := n.Member(from)
			s := r.shard.Load()
			request.Node = sender.Address
			s.DiskReports().Receive(from, request.DiskReport)
			if since := s.RetainsSince(); since == 0 || request.Applied > since { // else the sender would delete messages that a topic keeps
				start = message.Position(own.LogStart)
			}
		}
	}
	_ = wire.WriteJSON(c, start) // the sender repeats its report
}
