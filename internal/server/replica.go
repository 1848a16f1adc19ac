package server

import (
	"context"
	"maps"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/protocols/nameserver"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/storage/view/setting"
)

// This file makes all nodes of a cluster look the same to clients: requests go to the leader, and administrators' changes go through the
// log.

// clientStreams is the purpose of the streams that carry clients' requests.
const clientStreams = "client"

// Scopes of the name server's values in the log. Part of the on-disk format.
const (
	scopeNames = "nameserver"
	scopeKV    = "kv/"   // and the namespace
	scopeWiped = "wiped" // the names are shards
)

// imported is set when the log has what the name server's file had before the cluster was formed.
var imported = setting.Key{Scope: "imported", Name: "nameserver"}

// shareTime bounds how long an administrator's change waits for a majority.
const shareTime = 10 * time.Second

// replica contains the settings and the name server's state that a node of a cluster follows from the log.
type replica struct {
	file nameserver.State // at the start

	mu      sync.Mutex                // held while applied is replaced
	applied atomic.Pointer[overrides] // those of the log that are in force

	settings atomic.Pointer[daemon.Settings] // in force, for readers that must not wait for a change
}

// dialer returns the function by which the classic handler reaches the leader; nil without a cluster.
func (n *Server) dialer() func(context.Context, uint64) (net.Conn, error) {
	if n.cluster == nil {
		return nil
	}
	return func(ctx context.Context, id uint64) (net.Conn, error) { return n.cluster.Dial(ctx, id, clientStreams) }
}

// sharer returns the function by which the name server stores its changes in the log; nil without a cluster.
func (n *Server) sharer() func(before, after nameserver.State) error {
	if n.cluster == nil {
		return nil
	}
	return func(before, after nameserver.State) error {
		ctx, cancel := context.WithTimeout(context.Background(), shareTime)
		defer cancel()
		if err := n.broker.ChangeSettings(ctx, "", flatten(before), flatten(after)); err != nil { // auditNameServerChange records the user
			return refusal.Of(err)
		}
		return nil
	}
}

// openReplica connects the parts with the cluster.
func (n *Server) openReplica() {
	n.replica.file = n.names.State()
	n.broker.AddDuty(broker.Duty{Begin: n.takeOver, Run: func(ctx context.Context) error { return register(ctx, n.registrar) }})
	n.broker.AddDuty(broker.Duty{Begin: func(context.Context) error { return nil }, Run: n.registerImportedControl})
	n.broker.AddDuty(n.completingTakeovers())
	n.cluster.Handle(clientStreams, func(_ uint64, c net.Conn) { n.classicHandler.Accept(c, n.remote) })
}

// takeOver brings settings and routes up to the log. Only the leader's name server is asked for routes.
func (n *Server) takeOver(ctx context.Context) error {
	if all, values := n.broker.Settings(), flatten(n.replica.file); len(values) > 0 && all[imported] == "" {
		maps.Copy(values, all)
		values[imported] = "true"
		if err := n.broker.ChangeSettings(ctx, entry.ActorStart, all, values); err != nil {
			n.log.Error("the name server's file is not in the log yet, and has no effect; that is tried again when this node is elected next", "error", err)
		}
	}
	n.followNames()
	n.followOverrides()
	n.allTopicsChanged()
	return nil
}

// register keeps the leader registered with other name servers, if there are any.
func register(ctx context.Context, r *nameserver.Registrar) error {
	if r == nil {
		return nil
	}
	for _, d := range []time.Duration{time.Second, 5 * time.Second} { // the last leader may register late, and displace this one
		defer time.AfterFunc(d, r.Changed).Stop()
	}
	return r.Run(ctx)
}

// followLog puts the settings of the log into force until ctx ends. In a cluster it replaces runOverrides, because a node never stores
// settings that only this node has.
func (n *Server) followLog(ctx context.Context) error {
	for {
		changed := n.broker.CatalogChanged()
		n.followOverrides()
		select {
		case <-n.broker.SettingsChanged():
			n.followNames()
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

func (n *Server) followNames() {
	n.names.Follow(func() nameserver.State { return namesState(n.broker.Settings()) })
}

func (n *Server) followOverrides() {
	n.followImports()
	n.replica.mu.Lock()
	defer n.replica.mu.Unlock()
	stored := n.storedOverrides()
	before := n.replica.applied.Swap(&stored)
	if before != nil && maps.Equal(stored, *before) {
		return
	}
	n.opts.Reload.Restore(stored.of(""))
	if len(stored.shards()) > 0 || before != nil && len(before.shards()) > 0 { // Reload does not know the values of single shards
		n.opts.Reload.Subscribe(n.configure)() // one call, in order with those for other changes
	}
}

// flatten returns the state of a name server as the log has it.
func flatten(s nameserver.State) map[setting.Key]string {
	all := map[setting.Key]string{}
	for name, value := range s.Settings {
		all[setting.Key{Scope: scopeNames, Name: name}] = value
	}
	for shard := range s.Wiped {
		all[setting.Key{Scope: scopeWiped, Name: shard}] = "true"
	}
	for namespace, values := range s.KV {
		for name, value := range values {
			all[setting.Key{Scope: scopeKV + namespace, Name: name}] = value
		}
	}
	return all
}

// namesState undoes flatten.
func namesState(all map[setting.Key]string) nameserver.State {
	s := nameserver.State{KV: map[string]map[string]string{}, Settings: map[string]string{}, Wiped: map[string]bool{}}
	for k, value := range all {
		if namespace, ok := strings.CutPrefix(k.Scope, scopeKV); ok {
			if s.KV[namespace] == nil {
				s.KV[namespace] = map[string]string{}
			}
			s.KV[namespace][k.Name] = value
		} else if k.Scope == scopeNames {
			s.Settings[k.Name] = value
		} else if k.Scope == scopeWiped {
			s.Wiped[k.Name] = true
		}
	}
	return s
}
