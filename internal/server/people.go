package server

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/daemon"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/approval"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// openPeople creates the services for users and for applications.
func (n *Server) openPeople() {
	o := access.Options{Settle: n.Settle, Spread: func(ctx context.Context) { n.host.Spread(ctx) }, Log: daemon.Throttle(n.log, refusedEvery)}
	o.SignOnTime = n.opts.Settings.OIDCCredentialTime
	o.Release = func(ctx context.Context, c *broker.Caller, user string) error {
		return errors.Join(n.approval.Release(ctx, c, user), n.alarms.ReleaseReceiversOf(ctx, user))
	}
	if n.data != nil {
		o.Folder = n.data.Path
	}
	n.access = access.New(n.broker, o)
	n.approval = approval.New(approval.Options{
		Broker: n.broker, Access: n.access, Producers: n.producerGroups, Settle: n.Settle, URL: n.externalURL, Log: n.log, Sample: n.samples.Latest,
		ProducerUsers: func(group string) []string { return n.samples.Latest().Producers[group] },
	})
}

var producerGroupsOp = manage.DefineRead("connected-producer-groups", func(_ context.Context, s manage.Shard, _ struct{}) (names []string, _ error) {
	for _, g := range s.ProducerGroups() {
		names = append(names, g.Name)
	}
	return names, nil
})

// producerGroups lists those that are connected. It fails rather than leave one out, which would then be refused.
func (n *Server) producerGroups(ctx context.Context) ([]string, error) {
	names, missing, err := producerGroupsOp.All(ctx, n.manage, broker.ServerCaller(), struct{}{})
	if len(missing) > 0 {
		err = refusal.New(refusal.Unavailable, "the producers of shard %s are unknown, because it does not answer: see metaq cluster status", strings.Join(missing, ", "))
	}
	return slices.Concat(names...), err
}

// forTools returns this machine's address for a tool that connected to reached. Once there are users, a local tool must stay on loopback.
func (n *Server) forTools(reached netip.Addr) netip.Addr {
	if n.broker.Secured() {
		return reached
	}
	return n.addresses.outside(reached)
}

// secretSetting matches name=value of a setting that may contain a credential.
var secretSetting = regexp.MustCompile(`(?i)^[^=]*(secret|password|token|credential|header)|://.*[@?]`)

// overrideFor is override with an audit event for each setting.
func (n *Server) overrideFor(ctx context.Context, values map[string]string, by *broker.Caller) error {
	before, ofShards := n.opts.Reload.Current().Settings, map[string]daemon.Settings{}
	if n.cluster != nil {
		for _, shard := range n.appliedOverrides().shards() {
			ofShards[shard] = n.settingsOf(shard).Settings
		}
	}
	ctx, cancel := n.broker.Audit.WithGracePeriod(ctx)
	defer cancel()
	if err := n.override(ctx, values, by.Actor()); err != nil {
		return err
	}
	after := n.opts.Reload.Current().Settings
	for _, name := range slices.Sorted(maps.Keys(values)) {
		n.broker.Audit.RecordCompleted(ctx, by, audit.Change{Action: "update", Kind: "setting", Name: name, Before: audited(before, name), After: audited(after, name)})
		for _, shard := range slices.Sorted(maps.Keys(ofShards)) {
			if own := audited(ofShards[shard], name); own != audited(before, name) { // the change has replaced the shard's own value
				n.broker.Audit.RecordCompleted(ctx, by, audit.Change{Action: "update", Kind: "setting", Name: shardKey(name, shard), Before: own, After: audited(after, name)})
			}
		}
	}
	return nil
}

// audited returns the value of a setting as the audit trail has it.
func audited(s daemon.Settings, name string) string {
	value := s.Extra[name]
	if i := slices.IndexFunc(daemon.Table, func(t daemon.Setting) bool { return t.Name == name }); i >= 0 {
		value = daemon.Table[i].Value(s)
	}
	if value != "" && secretSetting.MatchString(name+"="+value) {
		return "(hidden)"
	}
	return value
}
