package server

import (
	"context"
	"fmt"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/usecases/access"
)

var authentications = map[daemon.Authentication]config.Authentication{
	daemon.AuthenticationObserved: config.AuthenticationObserved, daemon.AuthenticationRequired: config.AuthenticationRequired,
}

// prepareAuthentication refuses a change of settings that would lock everybody out, and raises the data format for authentication.
func (n *Server) prepareAuthentication(ctx context.Context, values map[string]string) error {
	switch mode := authentications[daemon.Authentication(values[daemon.RequireAuthentication])]; {
	case mode == config.AuthenticationOff:
		return nil
	case mode == config.AuthenticationRequired && !n.access.Enabled():
		return refusal.New(refusal.Conflict, "%s: there are no users, so nobody could sign in: make the first one with `metaq access init`", daemon.RequireAuthentication)
	}
	return n.broker.RequireFormat(ctx, access.DataFormat)
}

// latestDenial returns the value of sample.Replica.Denial. Clients that name no user are left out, because an open network always has some.
func latestDenial(b *broker.Broker) string {
	for _, d := range b.Denials() {
		if d.Enforced && d.User != "" && time.Since(d.Last) < time.Minute {
			if d.Binding != "" {
				return fmt.Sprintf("binding %s of %s: %s", d.Binding, d.User, d.Reason)
			}
			return fmt.Sprintf("%s at %s: %s", d.User, d.Address, d.Reason)
		}
	}
	return ""
}

// makeInitialUser carries out the setting initial-user if this node leads the control shard and there are no users.
func (n *Server) makeInitialUser(ctx context.Context) error {
	u := n.opts.Settings.InitialUser
	if u.Name == "" || n.access.Enabled() || n.cluster != nil && !n.broker.Leader().Here {
		return nil
	}
	created, err := n.access.InitWithKey(ctx, u.Name, u.Secret)
	if err != nil {
		return fmt.Errorf("initial-user: %w", err)
	}
	if created {
		n.log.Info("the initial user is made", "user", u.Name)
	}
	return nil
}

// initialUserPeriod is the pause between attempts to make the initial user of a cluster.
const initialUserPeriod = 100 * time.Millisecond

// awaitInitialUser returns when there are users, if the setting initial-user names one, so that a node is not ready before its first client can sign in.
func (n *Server) awaitInitialUser(ctx context.Context) error {
	log := daemon.Throttle(n.log, refusedEvery)
	for n.opts.Settings.InitialUser.Name != "" && !n.access.Enabled() {
		if err := n.makeInitialUser(ctx); err != nil && refusal.Of(err).Reason == refusal.InvalidParameter {
			return err
		} else if err != nil {
			log.Warn("the initial user is not made yet", "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(initialUserPeriod):
		}
	}
	return nil
}
