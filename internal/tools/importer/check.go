package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/base/disk"
	"github.com/metaqio/metaq/internal/base/units"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
	"github.com/metaqio/metaq/internal/cluster/health"
	"github.com/metaqio/metaq/internal/cluster/placement"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/imports"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/problem"
	"github.com/metaqio/metaq/internal/usecases/topology"
)

// Plan describes what an import would copy.
type Plan struct {
	Brokers []BrokerPlan `json:"brokers"`
	Bytes   int64        `json:"bytes"`   // of disk for one replica of all, at most
	Seconds int64        `json:"seconds"` // an estimate for the copy
	Findings
}

// BrokerPlan is the part of a [Plan] for one broker.
type BrokerPlan struct {
	importing.Source
	Phase    importing.Phase `json:"phase,omitempty"` // empty before its import begins
	Version  string          `json:"version"`
	Topics   int             `json:"topics"`
	Groups   int             `json:"groups"`
	Users    int             `json:"users"`
	Messages int64           `json:"messages"`
	Lag      int64           `json:"lag"` // of those, how many are not copied
	Bytes    int64           `json:"bytes"`
	NewShard bool            `json:"new_shard"`

	settings map[string]string
	set      definitions.Set
	slaves   []string
	opens    string   // why the switch would let in clients that the broker refuses
	left     []string // the topics of Without that the broker has
}

func (p *BrokerPlan) readsSlaves() bool {
	return len(p.slaves) > 0 && p.settings["slaveReadEnable"] == "true"
}

// Findings are the problems that an operator must fix before an import, and remarks for information.
type Findings struct {
	Blockers []string `json:"blockers"`
	Notes    []string `json:"notes"`
}

func add(list *[]string, format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(*list, text) {
		*list = append(*list, text)
	}
}

func (f *Findings) block(format string, args ...any)  { add(&f.Blockers, format, args...) }
func (f *Findings) remark(format string, args ...any) { add(&f.Notes, format, args...) }

// Err returns an error that lists the blockers, or nil if there are none.
func (f *Findings) Err() error {
	if len(f.Blockers) == 0 {
		return nil
	}
	return errors.New("the import cannot go on:\n  " + strings.Join(f.Blockers, "\n  "))
}

// Check determines what an import would copy and what it cannot copy. It changes nothing.
func (im *Importer) Check(ctx context.Context) (*Plan, error) {
	brokers, err := im.Source.Brokers(ctx)
	if err != nil {
		return nil, fmt.Errorf("--from: %w", err)
	}
	if len(brokers) == 0 {
		return nil, fmt.Errorf("no broker is registered with %s", strings.Join(im.Source.Nameservers, ", "))
	}
	begun, err := List(ctx, im.Target)
	if err != nil {
		return nil, err
	}
	plan := &Plan{}
	for _, b := range brokers {
		p := BrokerPlan{Source: importing.Source{Shard: b.Name, Nameservers: im.Source.Nameservers, Cluster: b.Cluster, Address: b.Address, Without: im.Without}, slaves: b.Slaves}
		if i := slices.IndexFunc(begun, func(i importing.Import) bool { return i.Shard == b.Name }); i >= 0 {
			p.Phase, p.Without = begun[i].Phase, slices.Compact(slices.Sorted(slices.Values(slices.Concat(begun[i].Without, im.Without))))
		}
		switch {
		case p.Phase.Serves():
		case b.Address == "":
			plan.block("%s has no master: start it, or stop its slaves", b.Name)
		default:
			if err := im.checkBroker(ctx, &p, &plan.Findings); err != nil {
				return nil, fmt.Errorf("%s: %w", b.Name, err)
			}
		}
		plan.Brokers = append(plan.Brokers, p)
	}
	plan.checkNames()
	if len(begun) == 0 { // later the source may have lost a topic that stays behind
		plan.checkWithout(im.Without)
	}
	if err := im.checkDefinitions(ctx, plan); err != nil {
		return nil, err
	}
	return plan, im.checkTarget(ctx, plan)
}

// checkWithout finds a misspelt topic, which would be copied although it was meant to stay behind.
func (plan *Plan) checkWithout(topics []string) {
	for _, name := range topics {
		if !slices.ContainsFunc(plan.Brokers, func(b BrokerPlan) bool { return b.Address == "" || slices.Contains(b.left, name) }) {
			plan.block("--without: no broker has the topic %s", name)
		}
	}
}

// checkNames finds the names that collide only when all brokers are shards of one cluster.
func (plan *Plan) checkNames() {
	for i, b := range plan.Brokers {
		for k, other := range plan.Brokers {
			if k > i && strings.EqualFold(b.Shard, other.Shard) {
				plan.block("the brokers %s and %s differ only in case, which the names of shards must not: drain one of them first", b.Shard, other.Shard)
			}
			if slices.ContainsFunc(b.set.Topics, func(t definitions.Topic) bool { return t.Name == other.Shard }) {
				plan.block("topic %s of %s has the name of a broker, which its shard needs: leave it behind with --without", other.Shard, b.Shard)
			}
		}
	}
}

// refusalOf is the text of a refusal by MetaQ, or else the error.
func refusalOf(err error) (text string, _ error) {
	if p, ok := errors.AsType[*problem.Problem](err); ok && (p.Status == http.StatusConflict || p.Status == http.StatusUnprocessableEntity) {
		return err.Error(), nil
	}
	return "", err
}

func (im *Importer) checkBroker(ctx context.Context, p *BrokerPlan, f *Findings) error {
	var state importing.Import
	why, err := refusalOf(im.Target.Do(ctx, http.MethodPost, "/imports",
		apiclient.Query{Body: imports.NewImport{Source: p.Source, DryRun: true}}, &state))
	if err != nil {
		return err
	}
	p.NewShard = state.Made && p.Phase == ""
	if why != "" {
		f.block("%s: %s", p.Shard, why)
	}
	j := im.newJob(importing.Import{Source: p.Source, Phase: p.Phase}, nil)
	if err := j.examine(ctx, p, f); err != nil {
		return err
	}
	if p.opens != "" {
		f.remark("%s before the switch", p.opens)
	}
	return nil
}

// checkDefinitions has MetaQ judge the topics and groups of all brokers together.
func (im *Importer) checkDefinitions(ctx context.Context, plan *Plan) error {
	topics, groups, found := map[string]definitions.Topic{}, map[string]definitions.Group{}, map[string]bool{}
	var differing []string
	begun := false
	for _, b := range plan.Brokers {
		begun = begun || b.Phase != ""
		for _, t := range b.set.Topics {
			topics[t.Name] = definitions.Topic{Name: t.Name, TopicSettings: t.Shards[b.Shard]}
		}
		for _, g := range b.set.Groups {
			g.Forbidden, g.Pop = nil, nil
			if other, ok := groups[g.Name]; ok && !reflect.DeepEqual(other, g) && b.Phase != importing.Switching {
				differing = append(differing, g.Name)
			}
			groups[g.Name] = g
		}
	}
	slices.Sort(differing)
	if len(differing) > 0 {
		plan.remark("a group has one configuration in MetaQ, and gets that of any broker; they differ for %s", Some(slices.Compact(differing)))
	}
	set := definitions.Set{Topics: slices.Collect(maps.Values(topics)), Groups: slices.Collect(maps.Values(groups))}
	changes, err := im.define(ctx, definitions.Request{Set: set, DryRun: true, KeepExisting: begun})
	slices.SortFunc(changes, func(a, b definitions.Change) int {
		return cmp.Or(cmp.Compare(b.Kind, a.Kind), cmp.Compare(a.Name, b.Name))
	})
	for _, c := range changes {
		switch found[c.Kind+c.Name] = c.Action != definitions.Update; {
		case c.Action == definitions.Refuse && c.Kind == "topic":
			plan.block("topic %s: %s; mend that, or leave it behind with --without", c.Name, c.Details[0])
		case c.Action == definitions.Refuse:
			plan.block("%s %s: %s", c.Kind, c.Name, c.Details[0])
		}
	}
	existing := slices.DeleteFunc(slices.Sorted(maps.Keys(topics)), func(name string) bool { return found["topic"+name] || name[0] == '%' })
	if len(existing) > 0 && !begun && err == nil {
		plan.remark("MetaQ has these topics already; where they have queues on other shards, order keys move when clients use MetaQ's name servers: %s", Some(existing))
	}
	return err
}

// compared are the settings of a broker that change what clients see.
var compared = []string{"brokerClusterName", "maxMessageSize", "messageDelayLevel", "fileReservedTime", "autoCreateTopicEnable", "autoCreateSubscriptionGroup"}

// usualRate is about how many messages a second a broker with its default limits gives to one reader.
const usualRate = 100_000

// checkTarget compares settings, and looks at shards and disks.
func (im *Importer) checkTarget(ctx context.Context, plan *Plan) error {
	list, err := apiclient.All[manage.Setting](ctx, im.Target, "/settings", 0)
	if err != nil {
		return err
	}
	settings := map[string]string{}
	for _, s := range list {
		settings[s.Name] = s.Value
	}
	var environment struct{ Mode string }
	if err := im.Target.Do(ctx, http.MethodGet, "/environment", nil, &environment); err != nil {
		return err
	}
	if environment.Mode == "controlled" {
		plan.block("MetaQ's environment is controlled, so it would refuse the clients: set it to open, and back after the import")
	}
	if im.Source.TLS != nil && settings["nameservers-tls"] == "false" {
		plan.remark("MetaQ will register with the source's name servers in plain text: if they enforce TLS, start its nodes with nameservers-tls")
	}
	var needed int64
	for _, b := range plan.Brokers {
		for _, name := range compared {
			if theirs, ours := b.settings[name], settings[name]; theirs != "" && ours != "" && theirs != ours {
				plan.remark("%s is %s on the source, and %s on MetaQ", name, theirs, ours)
			}
		}
		rest := int64(float64(b.Bytes) * float64(b.Lag) / float64(max(b.Messages, 1)))
		took := time.Duration(b.Lag) * time.Second / usualRate
		if im.Rate > 0 {
			took = max(took, time.Duration(rest/im.Rate)*time.Second)
		}
		plan.Bytes, plan.Seconds, needed = plan.Bytes+b.Bytes, max(plan.Seconds, int64(took.Seconds())+1), needed+rest
	}
	return im.checkShards(ctx, plan, needed, settings["diskSpaceCleanForciblyRatio"])
}

func (im *Importer) checkShards(ctx context.Context, plan *Plan, needed int64, maxUse string) error {
	shards, err := apiclient.All[topology.ShardInfo](ctx, im.Target, "/shards", 0)
	var status health.Status
	if err == nil {
		err = im.Target.Do(ctx, http.MethodGet, "/cluster", nil, &status)
	}
	if err != nil {
		return err
	}
	added := 0
	for _, b := range plan.Brokers {
		if !slices.ContainsFunc(shards, func(s topology.ShardInfo) bool { return s.Name == b.Shard }) {
			added++
		}
	}
	plan.checkNodes(&status, added > 0)
	if limit := cmp.Or(status.MaxShards, placement.FewShards); len(shards)+added > limit {
		plan.block("the source needs %d more shards, MetaQ has %d, and the limit is %d: drain some brokers first, or see the setting scale-out", added, len(shards), limit)
	}
	needed = needed * placement.Replicas / int64(max(len(status.Nodes), placement.Replicas))
	percent, err := strconv.ParseInt(maxUse, 10, 64)
	if err != nil {
		percent = 100
	}
	for _, s := range shards {
		if usable := disk.FreeBelow(s.DiskFree, s.DiskUse, float64(percent)/100); s.DiskSize > 0 && needed > usable {
			plan.block("a node needs up to %s more, and has %s until it deletes old messages (disk-max-use): add space", Size(needed), Size(usable))
			break
		}
	}
	return nil
}

// checkNodes names those of MetaQ that are down. adding says that the import has to add a shard.
func (f *Findings) checkNodes(status *health.Status, adding bool) {
	for _, n := range status.Nodes {
		switch {
		case n.Up:
		case adding:
			f.block("MetaQ's node %s is down, and a shard is added only while all are up: start it, or see `metaq cluster status`", n.Address)
		default:
			f.remark("MetaQ's node %s is down: see `metaq cluster status`", n.Address)
		}
	}
}

// Size rounds a number of bytes up to whole mebibytes, or to whole gibibytes if there are many.
func Size(bytes int64) string {
	unit := int64(1 << 20)
	if bytes > 10<<30 {
		unit = 1 << 30
	}
	return units.FormatSize((bytes + unit - 1) / unit * unit)
}
