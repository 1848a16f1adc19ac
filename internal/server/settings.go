package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/flow/diskbudget"
	"github.com/metaqio/metaq/internal/broker/flow/ratelimiter"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/transport/protocol"
)

// storeRetryPause is the pause between attempts to store overrides.
const storeRetryPause = time.Second

// followSettings puts the stored overrides into force, and all changes from now on. Retention must not have begun.
func (n *Server) followSettings() {
	n.opts.Reload.Restore(n.storedOverrides().of(""))
	n.readRestrictions()
	cancel := n.opts.Reload.Subscribe(func(s daemon.State) {
		values := map[string]string{}
		for name, o := range s.Overrides {
			values[name] = o.Value
		}
		n.names.Configure(s.Configured.Extra, values)
		n.replica.settings.Store(&s.Settings)
		n.configure(s)
		n.budget.SetRate(s.ColdReadBytesPerSecond)
		n.pacer.Enable(s.ColdReadBytesPerSecond == diskbudget.Auto)
		n.memory.SetLimit(s.RequestMemory())
		n.cache.SetLimit(s.ColdCache())
		n.archive.cache.SetLimit(s.ArchiveCacheBytes)
		n.throttle.Configure(ratelimiter.Settings{MaxHeldBytes: s.MaxHeldBytes, Step: s.DegradationStep, Wait: s.DegradationWait, WaitHigh: s.DegradationWaitHigh})
		n.http.Configure(httpConfig(s.Settings))
		n.metrics.Configure(metricsConfig(s.Settings))
		n.api.Configure(n.apiConfig(s.Settings))
		n.remote.SetMaxConns(s.MaxConnections)
		select {
		case n.changed <- struct{}{}:
		default:
		}
	})
	n.closers = append(n.closers, func() error { cancel(); return nil })
}

func (n *Server) storedOverrides() overrides {
	stored := overrides{}
	for _, o := range n.broker.Overrides() {
		stored[o.Name] = daemon.Override{Value: o.Value, Replaces: o.Replaces, Actor: o.Actor, Time: o.Time}
	}
	return stored
}

// settings returns the settings in force, with the ports that the system has chosen.
func (n *Server) settings() daemon.State { return n.settingsOf("") }

// settingsOf returns the settings in force for a shard, including the shard's own overrides.
func (n *Server) settingsOf(shard string) daemon.State {
	s := n.stateOf(n.opts.Reload.Current(), shard)
	for name, port := range map[string]*int{
		daemon.ListenerNameserver: &s.NameserverPort, daemon.ListenerBroker: &s.BrokerPort, daemon.ListenerVIP: &s.VIPPort,
		daemon.ListenerGRPC: &s.GRPCPort, daemon.ListenerHTTP: &s.HTTPPort,
	} {
		if open := n.port(name); open > 0 {
			*port = open
		}
	}
	return s
}

// describe lists the settings by name, with the values of single shards as SETTING@SHARD.
func (n *Server) describe() []protocol.Setting {
	list := n.describeShard("")
	for key, o := range n.appliedOverrides() {
		if _, shard := parseShardKey(key); shard != "" {
			list = append(list, protocol.Setting{Name: key, Value: o.Value, Source: "set over the network by " + o.Actor + " for this shard only"})
		}
	}
	slices.SortFunc(list, func(a, b protocol.Setting) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// describeShard lists the settings of a shard by name (DESCRIBE_SETTINGS).
func (n *Server) describeShard(shard string) (list []protocol.Setting) {
	s := n.settingsOf(shard)
	values, sources := s.Sources()
	for _, name := range slices.Sorted(maps.Keys(values)) {
		list = append(list, protocol.Setting{Name: name, Value: values[name], Source: sources[name]})
	}
	return list
}

// set changes settings of the running server (UPDATE_BROKER_CONFIG).
func (n *Server) set(ctx context.Context, changes map[string]string, by *broker.Caller) error {
	changes, discard := withoutDiscard(changes)
	values, err := daemon.CheckLive(changes, n.settings().Settings)
	if err == nil {
		err = n.prepare(ctx, values)
	}
	if err == nil {
		err = n.guardRetention(ctx, by, values, "", discard, func() error { return n.overrideFor(ctx, values, by) })
	}
	if err != nil {
		return invalidSettings(err)
	}
	n.auditSettings(ctx, changes, by)
	return nil
}

// prepare refuses values that are valid and would do harm, and raises the data format for them.
func (n *Server) prepare(ctx context.Context, values map[string]string) error {
	if err := n.prepareArchive(ctx, values); err != nil {
		return err
	}
	return n.prepareAuthentication(ctx, values)
}

// invalidSettings returns the refusal for a change of settings that has failed.
func invalidSettings(err error) error {
	if _, ok := errors.AsType[*daemon.ProblemsError](err); ok {
		return &refusal.Error{Reason: refusal.InvalidParameter, Text: err.Error()}
	}
	return refusal.Of(err)
}

func (n *Server) auditSettings(ctx context.Context, changes map[string]string, by *broker.Caller, attributes ...any) {
	if err := n.broker.Admin(by).AuditSettings(ctx, changes); err != nil {
		n.log.Warn("a change of settings is not in the audit log", "error", err)
	}
	n.log.With(attributes...).Info("settings changed over the network", "by", by.Actor(), "changes", fmt.Sprint(changes))
}

// setNames changes settings that the name server has checked (UPDATE_NAMESRV_CONFIG).
func (n *Server) setNames(values map[string]string, actor string) error {
	ctx, cancel := context.WithTimeout(context.Background(), auditTime)
	defer cancel()
	from, _ := netip.ParseAddrPort(actor) // the name server knows no more of it
	return n.overrideFor(ctx, values, &broker.Caller{Identity: broker.Identity{Protocol: admission.Classic, Addr: from}})
}

// override puts values into force and stores them. A disk that takes no writes is no error, because the change may be what frees space.
func (n *Server) override(ctx context.Context, values map[string]string, actor string) error {
	if n.cluster != nil {
		return n.overrideShards(ctx, values, actor, "")
	}
	if err := n.opts.Reload.Set(values, actor); err != nil {
		return err
	}
	if err := n.storeOverrides(ctx); err != nil {
		n.log.Warn("a change of settings is in force but not stored yet; that is tried again, and a restart before then would undo it", "error", err)
	}
	return nil
}

// storeOverrides makes the shard's overrides those in force.
func (n *Server) storeOverrides(ctx context.Context) error {
	select {
	case n.storing <- struct{}{}:
		defer func() { <-n.storing }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return n.broker.StoreOverrides(ctx, overrides(n.opts.Reload.Current().Overrides).list())
}

// runOverrides stores what no request waits for, until ctx ends: overrides that the configuration has ended, and those that the disk has refused.
func (n *Server) runOverrides(ctx context.Context) error {
	if n.cluster != nil {
		return n.followLog(ctx)
	}
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-n.changed:
		case <-again:
		}
		if n.storeOverrides(ctx) != nil {
			again = time.After(storeRetryPause)
		}
	}
}
