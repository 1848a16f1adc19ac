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

	"github.com/metaqio/metaq/internal/broker/salvaging"
	"github.com/metaqio/metaq/internal/cluster/takeover"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/message"
)

// requestBytes is about the size of a request. A larger message has one of its own.
const requestBytes = 1 << 20

// Plan is what a folder has that its cluster's successor lacks.
type Plan struct {
	Shards []*Shard `json:"shards"`
	// Superseded are the shards that had been recovered without this folder's replica. The fork says nothing about their logs.
	Superseded []string `json:"superseded,omitempty"`

	api  apiclient.Doer
	from string
}

// Prepare reads a folder, and asks the new cluster for its forks. It changes nothing.
func Prepare(ctx context.Context, api apiclient.Doer, f Folder) (*Plan, error) {
	all, err := apiclient.All[takeover.Takeover](ctx, api, "/takeovers", 0)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all, func(t takeover.Takeover) bool { return t.From == f.Cluster })
	switch {
	case i >= 0:
	case f.Cluster == "":
		return nil, fmt.Errorf("%s belongs to no cluster: name the data folder of a node that a takeover has given up", f.Path)
	case len(all) == 0:
		return nil, errors.New("this cluster has not taken over from another one: name a node of the new cluster with --server")
	case slices.Contains(f.Former, all[len(all)-1].From):
		return nil, fmt.Errorf("%s belongs to a survivor: name the data folder of one of %s", f.Path, strings.Join(all[len(all)-1].GivenUp, ", "))
	default:
		return nil, fmt.Errorf("%s belongs to a foreign cluster, from which this one has not taken over: name the data folder of one of %s",
			f.Path, strings.Join(all[len(all)-1].GivenUp, ", "))
	}
	p, t := &Plan{Shards: []*Shard{}, api: api, from: f.Cluster}, &all[i]
	for _, name := range slices.Sorted(maps.Keys(f.Recoveries)) {
		if f.Recoveries[name] < t.Fork(name).Recovery {
			p.Superseded = append(p.Superseded, name)
			continue
		}
		s, err := f.plan(t.Fork(name), t.Salvaged[name])
		if err != nil {
			return nil, err
		}
		p.Shards = append(p.Shards, s)
	}
	return p, nil
}

// Messages counts those that are not salvaged yet.
func (p *Plan) Messages() (n int64) {
	for _, s := range p.Shards {
		n += s.Messages
	}
	return n
}

// List gives the first messages that are not salvaged yet; all with a limit of 0.
func (p *Plan) List(limit int) ([]Item, error) {
	items, enough := []Item{}, errors.New("enough")
	for _, s := range p.Shards {
		err := s.each(func(m *salvaging.Message) error {
			if limit > 0 && len(items) == limit {
				return enough
			}
			if m.After(s.done) {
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
		if len(s.Gaps) > 0 && s.Messages > 0 {
			return fmt.Errorf("the folder lacks the entries %s of shard %s, through damage or retention, so nothing was sent. Salvage the folder of another "+
				"node first, or give those entries up with --skip-gaps", strings.Join(s.Gaps, ", "), s.Name)
		}
	}
	return nil
}

// Run sends the messages, and tells progress how many a shard has stored so far. A shard that fails does not stop the others.
func (p *Plan) Run(ctx context.Context, progress func(shard string, stored int64)) error {
	var errs []error
	for _, s := range p.Shards {
		if err := p.send(ctx, s, progress); err != nil {
			errs = append(errs, fmt.Errorf("shard %s is not salvaged in full; the same command resumes it: %w", s.Name, err))
		}
	}
	return errors.Join(errs...)
}

func (p *Plan) send(ctx context.Context, s *Shard, progress func(string, int64)) error {
	var done takeover.Salvaged
	var request []byte
	post := func() error {
		path := "/takeovers/" + url.PathEscape(p.from) + "/salvage/" + url.PathEscape(s.Name)
		return p.api.Do(ctx, http.MethodPost, path, apiclient.Bytes(request), &done)
	}
	if s.fork.Source == "" { // the former cluster may have added it
		if names, err := apiclient.All[string](ctx, p.api, "/shards/names", 0); err != nil || !slices.Contains(names, s.Name) && s.Messages == 0 {
			return err
		} else if !slices.Contains(names, s.Name) {
			return errors.New("the cluster has no such shard: add it with `metaq cluster rebalance --shards`")
		}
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
