package server

import (
	"context"
	"maps"
	"net/netip"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/protocols/nameserver"
	"github.com/metaqio/metaq/internal/server/shards"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/transport/remoting"
	"github.com/metaqio/metaq/internal/usecases/removal"
)

// An import keeps clients away from its shard until the switch, and then has the shard register with the source's name servers.

// importState contains the access restrictions and the registrars of the shards that are being imported.
type importState struct {
	mu           sync.Mutex                                    // held while restrictions is replaced
	restrictions atomic.Pointer[map[string]*config.WriteBlock] // in force, by shard
	registrars   sync.Map                                      // *nameserver.Registrar by shard
}

// importPeriod is how often an imported shard registers. The old broker's last registration or its stop may displace the shard on a 4.x name server.
const importPeriod = 10 * time.Second

func (n *Server) importOf(shard string) (importing.Import, bool) {
	row, ok := importing.Imports.Get(n.broker.Records, shard)
	return row.Value, ok
}

// blockedByRestore reports whether an import belongs to the original cluster, and is blocked until this restored copy is released.
func (n *Server) blockedByRestore(i *importing.Import) bool {
	return backups.Restored(n.broker.Records).BlocksImport(i.Shard, i.Begun)
}

// readRestrictions reads the shards' access restrictions from the log into n.imports, and reports whether they have changed. REQUIRES:
// imports.mu, once the server runs.
func (n *Server) readRestrictions() (changed bool) {
	restrictions := map[string]*config.WriteBlock{}
	for row := range importing.Imports.Ascend(n.broker.Records, "") {
		if h := row.Value.Blocked(); h != nil {
			restrictions[row.Key] = h
		}
	}
	for _, s := range shards.Layout(n.broker).Shards {
		if s.Removal.Begun() && !s.Removal.Resizing {
			restrictions[s.Name] = removal.WriteBlockOf(s.Removal)
		}
	}
	before := n.imports.restrictions.Swap(&restrictions)
	return before == nil || !reflect.DeepEqual(*before, restrictions)
}

// followImports puts the access restrictions of the log into force.
func (n *Server) followImports() {
	n.imports.mu.Lock()
	defer n.imports.mu.Unlock()
	if n.readRestrictions() {
		n.opts.Reload.Subscribe(n.configure)() // one call, in order with those for other changes
	}
}

// applyRestrictions configures the access restrictions of the shards that are being imported or removed. An imported shard has no
// permissions before the switch.
func (n *Server) applyRestrictions(c *broker.Config) {
	restrictions := n.imports.restrictions.Load()
	if restrictions == nil || len(*restrictions) == 0 {
		return
	}
	perShard := map[string]config.ShardSettings{"": c.SettingsOf("")}
	maps.Copy(perShard, c.PerShard)
	for shard, restriction := range *restrictions {
		s := c.SettingsOf(shard)
		s.WriteBlock = restriction
		if restriction.All {
			s.Permission = 0
		} else if restriction.Removes() {
			s.Permission &^= config.PermWrite
		}
		perShard[shard] = s
	}
	c.PerShard = perShard
}

// registerImported keeps a shard registered with the name servers of its import, from the switch to the finish, until ctx ends.
func (n *Server) registerImported(ctx context.Context, shard string, addressOf func(netip.AddrPort) string) error {
	stop := func() {}
	defer func() { stop() }()
	for running := false; ; {
		changed, released := importing.Imports.Changed(n.broker.Records), backups.Restores.Changed(n.broker.Records)
		i, _ := n.importOf(shard)
		n.followImports() // second, so that a shard that serves does not register with the permissions of an earlier phase
		serves := i.Phase.Serves() && !n.blockedByRestore(&i)
		switch {
		case serves && !running:
			var err error
			if stop, err = n.startImportRegistrar(ctx, &i, addressOf); err != nil {
				return err
			}
		case running && !serves:
			stop()
		case i.Phase == importing.Sweeping:
			n.importedTopicsChanged(shard)
		}
		running = serves
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-released:
		}
	}
}

// startImportRegistrar registers a shard in the source's cluster. A 5.x name server keeps the master with the higher state version, and the
// time of the switch is higher than any of RocketMQ's.
func (n *Server) startImportRegistrar(ctx context.Context, i *importing.Import, addressOf func(netip.AddrPort) string) (stop func(), _ error) {
	l := n.localShard(i.Shard)
	topics, shard := l.Topics, i.Shard
	l.Cluster, l.Topics = i.Cluster, func() ([]protocol.TopicConfig, protocol.DataVersion) {
		configs, version := topics()
		version.StateVersion = i.Switched.UnixMilli()
		// A 4.x broker that restarts puts its read-only topics into the routes, and a name server takes the shard's again only with a new version.
		if now, _ := n.importOf(shard); now.Phase == importing.Sweeping {
			version.Timestamp = time.Now().UnixMilli()
		}
		return configs, version
	}
	o := n.registrarOptions(l, addressOf)
	o.Nameservers, o.Period, o.Paused = i.Nameservers, importPeriod, nil
	r, err := nameserver.NewRegistrar(o)
	if err != nil {
		return func() {}, err
	}
	n.imports.registrars.Store(i.Shard, r)
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = register(ctx, r) }) // a registrar logs its errors
	return func() {
		cancel()
		running.Wait()
		n.imports.registrars.CompareAndDelete(i.Shard, r)
	}, nil
}

// importedTopicsChanged has a shard register again with the name servers of its import, if it does so.
func (n *Server) importedTopicsChanged(shard string) {
	if r, ok := n.imports.registrars.Load(shard); ok {
		r.(*nameserver.Registrar).Changed()
	}
}

// reachNameservers connects to name servers as a registrar would.
func (n *Server) reachNameservers(ctx context.Context, addresses []string) error {
	for _, address := range addresses {
		c, err := remoting.Dial(ctx, address, remoting.ClientOptions{TLS: n.registrationTLS, Dial: n.opts.Dial})
		if err != nil {
			return err
		}
		_, err = c.Call(ctx, &protocol.Command{Code: protocol.ReqGetBrokerClusterInfo, Version: protocol.ServerVersion})
		c.Close()
		if err != nil {
			return err
		}
	}
	return nil
}
