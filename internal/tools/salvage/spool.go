package salvage

import (
	"context"
	"net/http"

	"github.com/metaqio/metaq/internal/broker/transfer/spooled"
	"github.com/metaqio/metaq/internal/storage/spool"
	"github.com/metaqio/metaq/internal/usecases/spooling"
)

// The names under which [Plan.Run] reports the spool. No shard can have them.
const (
	SpoolName        = "(spool)"
	RefusedSpoolName = "(spool, refused)" // in spooled.RefusedTopic, or damaged
)

func (p *Plan) deliver(ctx context.Context, f spool.Info, d *spooled.Delivery) (done spooled.Spool, err error) {
	err = p.api.Do(ctx, http.MethodPost, "/cluster/spools/salvage", spooling.SalvagedMessages{
		Cluster: p.folder.Cluster, Node: p.folder.Node, ID: f.ID, Shard: f.Shard, Began: f.Began, Kept: f.Messages, From: d.From, First: d.First, Messages: d.Messages,
	}, &done)
	return done, err
}

// progressOf asks how far the cluster has a file.
func (p *Plan) progressOf(ctx context.Context, f spool.Info) (spooled.Spool, error) {
	return p.deliver(ctx, f, &spooled.Delivery{From: -1})
}

func (p *Plan) planSpool(ctx context.Context) error {
	for _, f := range p.folder.Spool.Files() {
		done, err := p.progressOf(ctx, f)
		if err != nil {
			return err
		}
		p.Spooled += max(f.Messages-done.Next(), 0)
	}
	return nil
}

func (p *Plan) sendSpool(ctx context.Context, progress func(string, int64)) error {
	var stored, refused int64
	for _, f := range p.folder.Spool.Files() {
		last, err := p.progressOf(ctx, f) // the logs may have had some of it
		if err == nil && last.Next() < f.Messages {
			_, err = spooling.Deliver(p.folder.Spool, f, p.folder.Node, func(d *spooled.Delivery) (spooled.Spool, error) {
				done, err := p.deliver(ctx, f, d)
				if err == nil {
					stored, refused, last = stored+done.Delivered-last.Delivered, refused+done.Refused+done.Lost-last.Refused-last.Lost, done
					progress(SpoolName, stored)
				}
				if refused > 0 {
					progress(RefusedSpoolName, refused)
				}
				return done, err
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
