package rabbitfile

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/protocols/amqp/wire"
	"github.com/metaqio/metaq/internal/usecases/definitions"
	"github.com/metaqio/metaq/internal/usecases/queues"
	"github.com/metaqio/metaq/internal/usecases/routing"
	"github.com/metaqio/metaq/internal/usecases/routing/graph"
)

// Converted is what MetaQ takes of a file, and what it skips.
type Converted struct {
	queues.Definitions
	Skipped []definitions.Change
}

type converter struct {
	Converted
	file     *File
	host     string // of the entries that name none
	unhosted bool   // there is such an entry
	policies policies

	exchanges map[string]*graph.Exchange // by stored name: those of the server and of the file
	ends      map[graph.Node]bool        // false: it is skipped
	bindings  map[string]bool
}

// Convert converts a file. host is "", or the virtual host for the file of a single one. Bindings may also name what the server has.
func (f *File) Convert(ctx context.Context, host string, server *queues.Definitions) (*Converted, error) {
	c := converter{file: f, host: cmp.Or(host, f.Host), exchanges: map[string]*graph.Exchange{}, ends: map[graph.Node]bool{}, bindings: map[string]bool{}}
	for i, e := range server.Exchanges {
		c.exchanges[e.Name], c.ends[graph.ExchangeNode(e.Name)] = &server.Exchanges[i], true
	}
	for _, q := range server.Queues {
		c.ends[graph.Node(queues.TopicOf(cmp.Or(q.Host, queues.DefaultHost), q.Name))] = true
	}
	err := c.readPolicies()
	for i := 0; i < len(f.Queues) && err == nil; i++ {
		err = cmp.Or(context.Cause(ctx), c.addQueue(&f.Queues[i]))
	}
	for i := 0; i < len(f.Exchanges) && err == nil; i++ {
		err = cmp.Or(context.Cause(ctx), c.addExchange(&f.Exchanges[i]))
	}
	if err == nil {
		err = c.addPredefinedAlternates()
	}
	if err != nil {
		return nil, err
	}
	for i := range f.Bindings {
		c.addBinding(&f.Bindings[i])
	}
	c.skipTheRest()
	switch {
	case c.unhosted && c.host == "":
		return nil, errors.New("the file does not name its virtual host: give it as vhost (--vhost), for example /")
	case !c.unhosted && host != "":
		return nil, errors.New("each entry of the file names its virtual host: leave out vhost (--vhost)")
	}
	return &c.Converted, nil
}

func (c *converter) hostOf(entry hosted) string {
	c.unhosted = c.unhosted || entry.Host == ""
	return cmp.Or(entry.Host, c.host)
}

func (c *converter) skip(kind, name string, why ...string) {
	c.Skipped = append(c.Skipped, definitions.Change{Action: definitions.Skip, Kind: kind, Name: name, Details: why})
}

// defaultType returns the type that a virtual host gives to a queue which is declared without one.
func (c *converter) defaultType(entry hosted) string {
	kind := c.file.Metadata.text("default_queue_type")
	if i := slices.IndexFunc(c.file.Hosts, func(h host) bool { return h.Name == entry.Host }); i >= 0 {
		kind = cmp.Or(c.file.Hosts[i].Metadata.text("default_queue_type"), c.file.Hosts[i].DefaultType)
	}
	if kind == "" || kind == undefined {
		return classic
	}
	return typeName(kind)
}

// typeName accepts the names of RabbitMQ's modules too, such as rabbit_quorum_queue.
func typeName(kind string) string {
	return strings.TrimSuffix(strings.TrimPrefix(kind, "rabbit_"), "_queue")
}

func (c *converter) addQueue(q *queue) (err error) {
	host, usual := c.hostOf(q.hosted), c.defaultType(q.hosted)
	d := queues.QueueDefinition{Name: q.Name, Host: host, Transient: !*cmp.Or(q.Durable, new(true)), Arguments: q.Arguments.withIntegers()}
	if d.Transient {
		usual = classic
	}
	var why string
	kind := cmp.Or(q.Arguments.text("x-queue-type"), typeName(q.Type), usual)
	switch {
	case kind != classic && kind != quorum:
		why = fmt.Sprintf("MetaQ has no queues of the type %.60s", kind)
	case q.Exclusive || q.AutoDelete || strings.HasPrefix(q.Name, queues.ReservedPrefix):
		why = "it is temporary: its client declares it again"
	}
	c.ends[graph.Node(queues.TopicOf(host, q.Name))] = why == ""
	if why != "" {
		c.skip("queue", queues.Title(host, q.Name), why)
		return nil
	}
	if kind == quorum && (usual == quorum || q.Arguments["x-queue-type"] == nil) { // its clients may leave the type out
		d.DefaultType = quorum
	}
	d.Policy, err = c.policies.ofQueue(host, q.Name, kind)
	c.Queues = append(c.Queues, d)
	return err
}

func (c *converter) addExchange(x *exchange) error {
	host := c.hostOf(x.hosted)
	if x.Name == "" || queues.Predefined(host, x.Name) != nil {
		return nil
	}
	m := wire.ExchangeDeclare{Exchange: x.Name, Type: x.Type, Durable: *cmp.Or(x.Durable, new(true)), AutoDelete: x.AutoDelete, Internal: x.Internal}
	var e graph.Exchange
	var err error
	if m.Arguments, err = mapping.TableOf(x.Arguments); err == nil {
		e, err = mapping.ExchangeOf(x.Name, &m)
	}
	if strings.HasPrefix(x.Name, queues.ReservedPrefix) {
		err = errors.New("it is RabbitMQ's own")
	}
	if err != nil {
		c.ends[graph.ExchangeNode(queues.StoredExchange(host, x.Name))] = false
		c.skip("exchange", queues.Title(host, x.Name), mapping.Reason(err))
		return nil
	}
	e = queues.Stored(host, e)
	err = c.addAlternate(host, x.Name, &e)
	c.define(&e)
	return err
}

func (c *converter) define(e *graph.Exchange) {
	c.Exchanges, c.exchanges[e.Name], c.ends[graph.ExchangeNode(e.Name)] = append(c.Exchanges, *e), e, true
}

// addAlternate gives an exchange the alternate of its policy, unless it has declared one.
func (c *converter) addAlternate(host, name string, e *graph.Exchange) error {
	definition, err := c.policies.users.find(host, name, anExchange)
	if alternate := definition.text(alternateKey); e.Alternate == "" && alternate != "" && alternate != name {
		e.Alternate, e.Declaration.AlternateByPolicy = queues.StoredExchange(host, alternate), true
	}
	return err
}

// addPredefinedAlternates applies the policies to exchanges such as amq.topic, which no file lists.
func (c *converter) addPredefinedAlternates() error {
	for _, host := range slices.Sorted(maps.Keys(c.policies.users)) {
		if !slices.ContainsFunc(c.policies.users[host], func(r *rule) bool { return r.Definition[alternateKey] != nil }) {
			continue
		}
		for _, name := range queues.PredefinedNames() {
			e := queues.Predefined(host, name)
			if err := c.addAlternate(host, name, e); err != nil {
				return err
			}
			if e.Alternate != "" {
				c.define(e)
			}
		}
	}
	return nil
}

// undefined is what RabbitMQ exports for a value that is absent or void.
const undefined = "undefined"

func (c *converter) addBinding(x *binding) {
	host := c.hostOf(x.hosted)
	if *x.Source == "" { // each queue has its binding of the default exchange
		return
	}
	d, err := c.convertBinding(host, x)
	if err != nil {
		name := strings.TrimSuffix(fmt.Sprintf("%s → %s (%s)", *x.Source, x.Destination, *x.RoutingKey), " ()")
		c.skip("binding", queues.Title(host, name), mapping.Reason(err))
	} else if !c.bindings[d.Name] {
		c.Bindings, c.bindings[d.Name] = append(c.Bindings, routing.BindingDefinition{Definition: d, Declared: true}), true
	}
}

func (c *converter) convertBinding(host string, x *binding) (d graph.Definition, _ error) {
	toExchange := x.DestinationType == "exchange"
	if err := cmp.Or(c.requireEnd(host, x.Destination, toExchange), c.requireEnd(host, *x.Source, true)); err != nil {
		return d, err
	}
	values := maps.Clone(x.Arguments)
	for name := range values {
		if values.text(name) == undefined {
			values[name] = json.RawMessage("null")
		}
	}
	arguments, err := mapping.TableOf(values)
	if err != nil {
		return d, err
	}
	b, source := mapping.BindingOf(*x.RoutingKey, arguments), c.exchanges[queues.StoredExchange(host, *x.Source)]
	b.Source, b.Destination, b.ToExchange = *x.Source, x.Destination, toExchange
	if err := mapping.Match(b, source.Type, arguments); err != nil {
		return d, err
	}
	d = b.Definition(host, source)
	return d, d.CheckSize()
}

// requireEnd finds the source or the destination of a binding, and defines a predefined exchange when it is first needed.
func (c *converter) requireEnd(host, name string, isExchange bool) error {
	kind, node := "queue", graph.Node(queues.TopicOf(host, name))
	if isExchange {
		kind, node = "exchange", graph.ExchangeNode(queues.StoredExchange(host, name))
	}
	switch usable, known := c.ends[node]; {
	case usable:
		return nil
	case known:
		return fmt.Errorf("%s %s is skipped", kind, name)
	case !isExchange:
		return fmt.Errorf("the file has no queue %s", name)
	case queues.Predefined(host, name) == nil:
		return fmt.Errorf("the file has no exchange %s: rabbitmqctl leaves out internal ones, and the export of the management API has them", name)
	}
	c.define(queues.Predefined(host, name))
	return nil
}

// skipTheRest lists the sections that have no counterpart.
func (c *converter) skipTheRest() {
	f := c.file
	title := func(entry hosted, name string) string { return queues.Title(cmp.Or(entry.Host, c.host), name) }
	for _, r := range c.policies.inOrder {
		c.skip(r.kind, queues.Title(r.Host, r.Name), r.report()...)
	}
	for _, p := range f.Parameters {
		if p.Component != operatorPolicy {
			c.skip("parameter", title(p.hosted, p.Name), fmt.Sprintf("MetaQ has no counterpart of %.60s", p.Component))
		}
	}
	for _, p := range f.GlobalParameters {
		c.skip("global-parameter", p.Name, "it configures RabbitMQ itself")
	}
	for _, u := range f.Users {
		c.skip("user", u.Name, "a password hash cannot become a key: see `metaq access`")
	}
	for _, p := range f.Permissions {
		c.skip("permission", title(p.hosted, p.User), "MetaQ's rules have names and prefixes, not regular expressions: see `metaq access`")
	}
	for _, p := range f.TopicPermissions {
		c.skip("topic-permission", title(p.hosted, p.User+" on "+p.Exchange), "MetaQ's rules do not look at routing keys")
	}
	for _, name := range f.Unknown {
		c.skip("section", name, "it is not known")
	}
}
