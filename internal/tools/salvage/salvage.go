package salvage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/transfer/salvaging"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/message"
)

// requestBytes is about the size of a request. A larger message has one of its own.
const requestBytes = 1 << 20

// Plan describes the data of a folder that a cluster lacks.
type Plan struct {
	Shards []*Shard `json:"shards"`
	// Superseded are the shards that had been recovered without this folder's replica. The fork says nothing about their logs.
	Superseded []string `json:"superseded,omitempty"`
	// Spooled counts the messages of the node's spool that the cluster has not got.
	Spooled int64 `json:"spooled,omitempty"`

	api    apiclient.Doer
	folder *Folder
}

// Prepare reads a folder, and asks the cluster which of the folder's data it already has. It changes nothing.
func Prepare(ctx context.Context, api apiclient.Doer, f Folder) (*Plan, error) {
	all, err := apiclient.All[takeover.Takeover](ctx, api, "/takeovers", 0)
	if err != nil {
		return nil, err
	}
	p := &Plan{Shards: []*Shard{}, api: api, folder: &f}
	switch i := slices.IndexFunc(all, func(t takeover.Takeover) bool { return t.From == f.Cluster }); {
	case i >= 0:
		err = p.planLogs(&all[i])
	case f.Cluster == "":
		err = fmt.Errorf("%s belongs to no cluster: name the data folder of a node that was given up or removed", f.Path)
	case len(f.Spool.Files()) == 0:
		err = explainNothing(&f, all)
	}
	if err != nil {
		return nil, err
	}
	return p, p.planSpool(ctx)
}

// explainNothing says why a folder without a spool has nothing for a cluster that has not taken over from its own.
func explainNothing(f *Folder, all []takeover.Takeover) error {
	if len(all) == 0 {
		return fmt.Errorf("%s has no spool, and this cluster has not taken over from another one, so there is nothing to salvage. "+
			"After a takeover, name a node of the new cluster with --server", f.Path)
	}
	last := &all[len(all)-1]
	if slices.Contains(f.Former, last.From) {
		return fmt.Errorf("%s belongs to a survivor, and has no spool: name the data folder of one of %s", f.Path, strings.Join(last.GivenUp, ", "))
	}
	return fmt.Errorf("%s belongs to a foreign cluster, from which this one has not taken over: name the data folder of one of %s", f.Path, strings.Join(last.GivenUp, ", "))
}

func (p *Plan) planLogs(t *takeover.Takeover) error {
	f := p.folder
	for _, name := range slices.Sorted(maps.Keys(f.Shards)) {
		fork := t.Fork(name)
		if f.Shards[name].Fork < fork.Recovery {
			p.Superseded = append(p.Superseded, name)
			continue
		}
		if began, err := f.beganBehind(fork); err != nil {
			return err
		} else if began {
			fork, name = takeover.Fork{Shard: name}, takeover.LogName(name, f.Shards[name].Epoch)
		}
		s, err := f.plan(name, fork, t.Salvaged[name])
		if err != nil {
			return err
		}
		p.Shards = append(p.Shards, s)
	}
	return nil
}

// Empty reports whether the cluster already has all data of the folder.
func (p *Plan) Empty() bool {
	return p.Messages() == 0 && !slices.ContainsFunc(p.Shards, func(s *Shard) bool { return s.Commands > 0 })
}

// Messages returns the number of messages that are not salvaged yet.
func (p *Plan) Messages() (n int64) {
	for _, s := range p.Shards {
		n += s.Messages
	}
	return n + p.Spooled
}

// List gives the first messages of the logs that are not salvaged yet; all with a limit of 0.
func (p *Plan) List(limit int) ([]Item, error) {
	items, enough := []Item{}, errors.New("enough")
	for _, s := range p.Shards {
		err := s.each(func(m *salvaging.Message) error {
			if limit > 0 && len(items) == limit {
				return enough
			}
			if m.After(s.done) && m.HasRecord() {
				items = append(items, s.item(m))
			}
			return nil
		})
		if err != nil && !errors.Is(err, enough) {
			return nil, err
		}
	}
	return items, nil
}

// CheckGaps refuses a folder that lacks entries: once later ones are salvaged, no other folder can fill them in.
func (p *Plan) CheckGaps() error {
	for _, s := range p.Shards {
		if len(s.Gaps) > 0 && s.Messages+s.Commands > 0 {
			return fmt.Errorf("the folder lacks the entries %s of shard %s, through damage or retention, so nothing was sent. Salvage the folder of another "+
				"node first, or give those entries up with --skip-gaps", strings.Join(s.Gaps, ", "), s.Name)
		}
	}
	return nil
}

// Run sends the messages, and tells progress how many a shard, or [SpoolName], has stored so far. A shard that fails does not stop the others.
func (p *Plan) Run(ctx context.Context, progress func(shard string, stored int64)) error {
	var errs []error
	for _, s := range p.Shards {
		if err := p.send(ctx, s, progress); err != nil {
			errs = append(errs, fmt.Errorf("shard %s is not salvaged in full; the same command resumes it: %w", s.Name, err))
		}
	}
	if err := p.sendSpool(ctx, progress); err != nil {
		errs = append(errs, fmt.Errorf("the spool is not salvaged in full; the same command resumes it: %w", err))
	}
	return errors.Join(errs...)
}

func (p *Plan) send(ctx context.Context, s *Shard, progress func(string, int64)) error {
	var done takeover.Salvaged
	var request []byte
	post := func() error {
		path := "/takeovers/" + url.PathEscape(p.folder.Cluster) + "/salvage/" + url.PathEscape(s.Name)
		return p.api.Do(ctx, http.MethodPost, path, apiclient.Bytes(request), &done)
	}
	if err := errors.Join(p.createTopics(ctx, s), post()); err != nil { // the shard knows best how far it is
		return err
	}
	before := done.Messages
	flush := func() error {
		if len(request) > 0 {
			if err := post(); err != nil {
				return err
			}
		}
		request = request[:0]
		progress(s.Name, done.Messages-before)
		return nil
	}
	err := s.each(func(m *salvaging.Message) (err error) {
		if len(request)+len(m.Record.Body) > requestBytes {
			err = flush()
		}
		if m.After(done) {
			request = m.Append(request)
		}
		return err
	})
	if err != nil {
		return err
	}
	return flush()
}

// createTopics makes those that the former cluster has created behind the fork, as far as messages need them.
func (p *Plan) createTopics(ctx context.Context, s *Shard) error {
	r := definitions.Request{KeepExisting: true}
	for _, name := range slices.Sorted(maps.Keys(s.needed)) {
		if t, ok := s.topics[name]; ok && !message.IsRetryTopic(name) && !message.IsDLQTopic(name) && !definitions.IsSystemTopic(name) {
			r.Topics = append(r.Topics, definitions.TopicOf(&t))
		}
	}
	if len(r.Topics) == 0 {
		return nil
	}
	return p.api.Do(ctx, http.MethodPost, "/definitions", r, nil)
}
