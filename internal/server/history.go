package server

import (
	"context"
	"path/filepath"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/leader"
	"github.com/metaqio/metaq/internal/usecases/history"
)

const historyFolder = "node+history"

// historyOp exchanges the files of the history with a node.
var historyOp = leader.Op[history.Request, history.Answer]{Name: "history"}

// openHistory creates the history that the charts and the API show.
func (n *Server) openHistory() {
	data := n.opts.Settings.Data
	if n.data != nil {
		data = n.data.Path
	}
	n.history = history.NewKeeper(history.Options{
		FS: n.opts.Disk, Path: filepath.Join(data, historyFolder), Peers: n.historyPeers, Log: daemon.Throttle(n.log, refusedEvery),
	})
	n.samples.OnSample(n.history.Add)
	leader.Handle(n.router, historyOp, func(_ context.Context, _ leader.Shard, r history.Request) (history.Answer, error) {
		return n.history.Serve(r)
	})
}

func (n *Server) historyPeers() (peers []history.Peer) {
	if n.cluster == nil {
		return nil
	}
	for _, m := range n.cluster.Members() {
		if m.ID == n.cluster.Self().ID {
			continue
		}
		peers = append(peers, func(ctx context.Context, r history.Request) (history.Answer, error) {
			ctx, cancel := context.WithTimeout(ctx, answerTime)
			defer cancel()
			return historyOp.Attempt(ctx, n.router, leader.Target{}, broker.Leader{ID: m.ID}, r)
		})
	}
	return peers
}

// runHistory follows the lead of the control shard until ctx ends. It runs apart from the alarms, which must not wait for a disk that hangs.
func (n *Server) runHistory(ctx context.Context) error {
	for ctx.Err() == nil {
		term, end := context.WithCancel(ctx)
		current, done := n.broker.Leader(), make(chan struct{})
		go func() {
			defer close(done)
			if current.Here {
				n.history.Lead(term)
			}
		}()
		select {
		case <-ctx.Done():
		case <-current.Changed:
		}
		end()
		<-done
	}
	return nil
}
