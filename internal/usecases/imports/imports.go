package imports

import (
	"cmp"
	"context"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// The use cases that begin, change and end an import run at the control shard's leader.

// Imports lists all imports.
func (m *Service) Imports(c *broker.Caller) (list []importing.Import, err error) {
	if err := m.manage.Admit(c, admission.View, admission.Cluster.Any()); err != nil {
		return nil, err
	}
	for row := range importing.Imports.Ascend(m.catalog.Records, "") {
		list = append(list, row.Value)
	}
	return list, nil
}

// admitImport finds the import of a shard for an administrator.
func (m *Service) admitImport(c *broker.Caller, shard string) (row records.Row[importing.Import], err error) {
	if err := m.manage.Admit(c, admission.Configure, admission.Cluster.Any()); err != nil {
		return row, err
	}
	row, ok := importing.Imports.Get(m.catalog.Records, shard)
	if !ok {
		err = &refusal.Error{Reason: refusal.NotFound, Text: "no broker is being imported as " + shard, Next: "see `metaq import rocketmq status`"}
	}
	return row, err
}

// admitImporter is admitImport for a step of the import, which a restored copy does not take.
func (m *Service) admitImporter(c *broker.Caller, shard string) (records.Row[importing.Import], error) {
	row, err := m.admitImport(c, shard)
	if err == nil {
		err = backups.CheckReleased(m.catalog.Records, row.Value.Shard, row.Value.Begun)
	}
	return row, err
}

// NewImport asks for an import to begin.
type NewImport struct {
	importing.Source
	DryRun bool `json:"dry_run,omitempty"`
}

// shardName excludes the names of the data folder's own files, which have a "+" or are listed in reservedNames.
var (
	shardName     = regexp.MustCompile(`^[A-Za-z0-9_][\w%|.-]*$`)
	reservedNames = []string{"lock", "node", "nameserver"}
)

// BeginImport starts importing a broker into a dedicated shard: a new shard, or an empty shard with the broker's name. For an existing
// import that does not serve clients yet, it updates the source.
func (m *Service) BeginImport(ctx context.Context, c *broker.Caller, r NewImport) (importing.Import, error) {
	if err := m.manage.Admit(c, admission.Configure, admission.Cluster.Any()); err != nil {
		return importing.Import{}, err
	}
	m.importing.Lock()
	defer m.importing.Unlock()
	row, begun := importing.Imports.Get(m.catalog.Records, r.Shard)
	next := row.Value
	switch err := cmp.Or(checkSource(&r.Source), backups.CheckReleased(m.catalog.Records, next.Shard, next.Begun)); {
	case err != nil:
		return next, err
	case begun && next.Cluster != r.Cluster:
		return next, refusal.New(refusal.Conflict, "%s is being imported from the cluster %s, not from %s: abandon that import first", r.Shard, next.Cluster, r.Cluster)
	case begun && next.Phase.Serves():
		return next, nil
	case !begun:
		now := m.catalog.Records.Now()
		next = importing.Import{Phase: importing.Following, Made: !slices.Contains(m.router.Shards(), r.Shard), Begun: now, Reported: now}
		if err := m.checkShard(ctx, c, r.Shard); err != nil {
			return next, err
		}
	}
	next.Source = r.Source
	if r.DryRun {
		return next, nil
	}
	if err := m.catalog.RequireFormat(ctx, entry.FormatImport); err != nil {
		return next, err
	}
	change := importing.Imports.Put(r.Shard, next).If(row.Version)
	if begun {
		if err := m.catalog.Records.Write(ctx, change); err != nil {
			return next, err
		}
		return next, m.addShard(ctx, c, r.Shard)
	}
	if err := m.catalog.Audit.Record(ctx, c, audit.Change{Action: "begin import", Kind: "shard", Name: r.Shard, After: r.Source}, change); err != nil {
		return next, err
	}
	m.manage.Settle(ctx)
	if next.Made {
		return next, m.addShard(ctx, c, r.Shard)
	}
	if err := m.checkShard(ctx, c, r.Shard); err != nil { // a message came before the shard refused it
		defer m.manage.Settle(ctx)
		return next, cmp.Or(m.catalog.Records.Write(context.WithoutCancel(ctx), importing.Imports.Delete(r.Shard)), err)
	}
	return next, nil
}

func checkSource(s *importing.Source) error {
	if !shardName.MatchString(s.Shard) || slices.Contains(reservedNames, strings.ToLower(s.Shard)) {
		return invalid("%.130q cannot be the name of a shard: it has letters, digits and _-%%|. and is none of %s", s.Shard, strings.Join(reservedNames, ", "))
	}
	for _, address := range append([]string{s.Address}, s.Nameservers...) {
		if _, _, err := net.SplitHostPort(address); err != nil {
			return invalid("%.300q is no HOST:PORT", address)
		}
	}
	return nil
}

// checkShard returns an error if an empty shard with the given name is not possible.
func (m *Service) checkShard(ctx context.Context, c *broker.Caller, shard string) error {
	all := m.router.Shards()
	switch _, isTopic := m.catalog.CatalogTopic(shard); {
	case slices.Contains(all, shard):
		contents, err := contentsOp.On(ctx, m.manage, c, shard, struct{}{})
		if err == nil && contents != "" {
			err = &refusal.Error{
				Reason: refusal.Conflict, Text: "MetaQ has a shard " + shard + " of its own, which is not empty: it has " + contents,
				Next: "delete its topics, or import into a server whose shards have other names",
			}
		}
		return err
	case !m.router.Clustered():
		return &refusal.Error{
			Reason: refusal.Conflict, Text: "a single server has only the shard " + all[0] + ", so it cannot add " + shard,
			Next: "start it as a cluster of one node, with --join HOST:PORT --set join-nodes=1 and its own broker address",
		}
	case len(all) >= placement.MaxShards:
		return refusal.New(refusal.Conflict, "the cluster has %d shards, which is the limit", len(all))
	case isTopic || slices.ContainsFunc(all, func(s string) bool { return strings.EqualFold(s, shard) }):
		return refusal.New(refusal.Conflict, "MetaQ has a topic %s, or a shard that differs only in case, and the new shard needs that name", shard)
	}
	return nil
}

// contentsOp says what a shard has that makes it not empty, or "".
var contentsOp = manage.DefineRead("describe-contents", func(_ context.Context, s manage.Shard, _ struct{}) (string, error) {
	if g := s.Gauges(); g.Timers+g.Transactions > 0 {
		return "delayed messages or transactions", nil
	}
	for _, q := range s.Importer.Contents().Queues {
		if !definitions.IsSystemTopic(q.Topic) {
			return "messages in topic " + q.Topic, nil
		}
	}
	return "", nil
})

func (m *Service) addShard(ctx context.Context, c *broker.Caller, shard string) error {
	if !m.router.Clustered() || shard == m.manage.Control() {
		return nil
	}
	if all := m.router.Shards(); !slices.Contains(all, shard) {
		if err := m.catalog.Admin(c).ConfineTopics(ctx, all); err != nil {
			return err
		}
	} else if m.router.Leader(shard).ID != 0 {
		return nil
	}
	if err := m.opts.Operator().AddShard(ctx, shard, m.opts.Dropped(shard)); err != nil {
		return refusal.New(refusal.Unavailable, "add shard %s: %v", shard, err)
	}
	m.manage.Settle(ctx)
	return nil
}

// ImportChange is an importer's report of its progress.
type ImportChange struct {
	Phase    importing.Phase     `json:"phase,omitempty" enum:"switching,sweeping,moved" doc:"The next one. Sweeping cannot be undone."`
	Held     *[]string           `json:"held,omitempty" doc:"The topics that take no sends yet."`
	Progress *importing.Progress `json:"progress,omitempty"`
}

// ChangeImport records progress, or moves an import to its next phase.
func (m *Service) ChangeImport(ctx context.Context, c *broker.Caller, shard string, ch ImportChange) (importing.Import, error) {
	row, err := m.admitImporter(c, shard)
	if err != nil {
		return row.Value, err
	}
	advances := ch.Phase != "" && ch.Phase != row.Value.Phase
	if advances {
		if err := m.preparePhase(ctx, c, &row.Value, ch.Phase); err != nil {
			return row.Value, err
		}
	}
	for {
		next := row.Value
		if ch.Held != nil {
			next.Held = *ch.Held
		}
		if ch.Progress != nil {
			if next.Progress = *ch.Progress; next.Progress.Problem == "" {
				next.Reported = m.catalog.Records.Now()
			}
		}
		if next.Phase.Precedes(ch.Phase) {
			if next.Phase = ch.Phase; next.Phase == importing.Sweeping {
				next.Switched = m.catalog.Records.Now()
			}
			change := audit.Change{Action: "switch import", Kind: "shard", Name: shard, Before: row.Value.Phase, After: next.Phase}
			err = m.catalog.Audit.Record(ctx, c, change, importing.Imports.Put(shard, next).If(row.Version))
		} else {
			err = m.catalog.Records.Write(ctx, importing.Imports.Put(shard, next).If(row.Version))
		}
		if !refusal.Is(err, refusal.Conflict) {
			if ch.Phase != "" || ch.Held != nil {
				m.manage.Settle(ctx)
			}
			return next, err
		}
		if row, err = m.admitImport(c, shard); err != nil { // another importer has reported meanwhile
			return next, err
		}
	}
}

func (m *Service) preparePhase(ctx context.Context, c *broker.Caller, i *importing.Import, next importing.Phase) (err error) {
	switch {
	case !i.Phase.Precedes(next):
		return refusal.New(refusal.Conflict, "the import of %s is %s, so it cannot be %s next", i.Shard, i.Phase, next)
	case next == importing.Switching && m.opts.Reach != nil:
		if err := m.opts.Reach(ctx, i.Nameservers); err != nil {
			return &refusal.Error{
				Reason: refusal.Conflict, Text: "MetaQ could not register with the source's name servers: " + err.Error(),
				Next: "follow again with addresses that the nodes reach; for TLS, set nameservers-tls",
			}
		}
	case next == importing.Sweeping:
		_, err = sealOp.On(ctx, m.manage, c, i.Shard, struct{}{})
	}
	return err
}

var (
	sealOp = manage.Define("seal-import", func(ctx context.Context, s manage.Shard, _ struct{}) (struct{}, error) {
		return struct{}{}, s.Importer.Seal(ctx)
	})
	forgetOp = manage.Define("forget-import", func(ctx context.Context, s manage.Shard, _ struct{}) (struct{}, error) {
		return struct{}{}, s.Importer.Forget(ctx)
	})
)

// AbandonImport drops the shard that an import has made, or deletes the topics of the one that it has taken over. Groups and users stay.
func (m *Service) AbandonImport(ctx context.Context, c *broker.Caller, shard string) error {
	m.importing.Lock()
	defer m.importing.Unlock()
	row, err := m.admitImport(c, shard)
	switch {
	case err != nil:
		return err
	case row.Value.Phase.Serves():
		return refusal.New(refusal.Conflict, "%s serves clients, so there is no way back but `metaq export rocketmq`", shard)
	case row.Value.Made:
		if err := m.opts.Operator().DropShard(ctx, shard, m.opts.Dropped(shard)); err != nil {
			return refusal.New(refusal.Unavailable, "drop shard %s: %v", shard, err)
		}
		err = m.manage.ForgetShard(ctx, c, shard)
	default:
		err = m.emptyShard(ctx, c, shard)
	}
	if err != nil {
		return err
	}
	return m.endImport(ctx, c, "abandon import", row)
}

func (m *Service) emptyShard(ctx context.Context, c *broker.Caller, shard string) error {
	topics, _, _ := m.catalog.Registry.Topics()
	reserved := m.manage.ReservedTopics()
	for _, t := range topics {
		if _, there := t.On(shard); there && !reserved(t.Name) && !definitions.IsSystemTopic(t.Name) {
			if err := m.catalog.Admin(c).DeleteTopicOn(ctx, t.Name, shard); err != nil {
				return err
			}
		}
	}
	m.manage.Settle(ctx)
	_, err := forgetOp.On(ctx, m.manage, c, shard, struct{}{})
	return err
}

// FinishImport turns an imported broker into an ordinary shard, which no longer registers with the source's name servers.
func (m *Service) FinishImport(ctx context.Context, c *broker.Caller, shard string) error {
	row, err := m.admitImport(c, shard)
	if err != nil {
		return err
	}
	if row.Value.Phase != importing.Moved {
		return refusal.New(refusal.Conflict, "the import of %s is still %s: switch it to the end, or abandon it", shard, row.Value.Phase)
	}
	if _, err := forgetOp.On(ctx, m.manage, c, shard, struct{}{}); err != nil {
		return err
	}
	return m.endImport(ctx, c, "finish import", row)
}

func (m *Service) endImport(ctx context.Context, c *broker.Caller, action string, row records.Row[importing.Import]) error {
	defer m.manage.Settle(ctx)
	return m.catalog.Audit.Record(ctx, c, audit.Change{Action: action, Kind: "shard", Name: row.Key, Before: row.Value}, importing.Imports.Delete(row.Key))
}
