package manage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/state/clients"
)

// Client is a connected client as a member of one group.
type Client struct {
	Kind          string         `json:"kind" enum:"consumer,producer"`
	Group         string         `json:"group"`
	ID            string         `json:"id"`
	Address       string         `json:"address"`
	Protocol      string         `json:"protocol,omitempty" doc:"Such as remoting, which is the classic protocol, grpc, kafka, amqp or stomp."`
	Language      string         `json:"language"`
	Version       string         `json:"version"`
	User          string         `json:"user,omitempty" doc:"Who has signed its last heartbeat. Known unless require-authentication is false."`
	Key           string         `json:"key,omitempty" doc:"The ID of that key, or certificate."`
	Model         string         `json:"model,omitempty" doc:"CLUSTERING or BROADCASTING."`
	Subscriptions []Subscription `json:"subscriptions,omitempty"`
}

// Subscription is a consumer's subscription to a topic, with its filter.
type Subscription struct {
	Topic      string `json:"topic"`
	Type       string `json:"type"`
	Expression string `json:"expression"`
}

func (c Client) key() string { return c.Kind + " " + c.Group + " " + c.ID }

func clientOf(kind, group string, c *clients.Client) Client {
	id := c.Identity()
	return Client{
		Kind: kind, Group: group, ID: c.ID, Address: c.Peer.Addr().String(), Protocol: c.Protocol(), Language: c.Language, Version: c.VersionName(),
		User: id.User, Key: id.Key,
	}
}

func (s Shard) members(group string) (list []Client) {
	for _, m := range s.Clients.Members(group) {
		c := clientOf("consumer", group, m.Client)
		c.Model = m.Consumer.Model
		for _, sub := range m.Consumer.Subscriptions {
			c.Subscriptions = append(c.Subscriptions, Subscription{sub.Topic, sub.Type, sub.Expression})
		}
		list = append(list, c)
	}
	return list
}

// pageOfClients returns a page in which each client appears once, although clients connect to all shards.
func pageOfClients(all []Client, p Paging) Page[Client] {
	byKey := make(map[string]Client, len(all))
	for _, c := range slices.Backward(all) {
		byKey[c.key()] = c
	}
	return ConvertPage(PageOf(slices.Sorted(maps.Keys(byKey)), p, func(key string) string { return key }),
		func(key string) Client { return byKey[key] })
}

// ClientQuery selects connected clients.
type ClientQuery struct {
	Paging
	Kind   string `query:"kind" enum:"consumer,producer"`
	Group  string `query:"group"`
	User   string `query:"user"`
	Key    string `query:"key" doc:"The ID of an access key."`
	Search string `query:"search" doc:"A part of the group, the ID or the address."`
}

func (q *ClientQuery) matchesCredentials(c Client) bool {
	return (q.User == "" || strings.EqualFold(q.User, c.User)) && cmp.Or(q.Key, c.Key) == c.Key
}

func (q *ClientQuery) matchesSearch(c Client) bool {
	part := strings.ToLower(q.Search)
	return containsPart(c.Group, part) || strings.Contains(strings.ToLower(c.Group+" "+c.ID+" "+c.Address), part)
}

var clientsOp = DefineRead("clients", func(_ context.Context, s Shard, q ClientQuery) (Page[Client], error) {
	var all []Client
	for _, group := range s.Clients.ConsumerGroups() {
		if q.Kind != "producer" && cmp.Or(names.StoredGroup(q.Group), group) == group {
			all = append(all, s.members(group)...)
		}
	}
	for group, producers := range s.Clients.AllProducers() {
		for _, p := range producers {
			if q.Kind != "consumer" && cmp.Or(q.Group, group) == group {
				all = append(all, clientOf("producer", group, p.Client))
			}
		}
	}
	return pageOfClients(slices.DeleteFunc(all, func(c Client) bool {
		return !q.matchesCredentials(c) || q.Search != "" && !q.matchesSearch(c)
	}), q.Paging), nil
})

// Clients lists connected clients by kind, group and id.
func (m *Service) Clients(ctx context.Context, c *broker.Caller, q ClientQuery) (Page[Client], error) {
	if err := m.Admit(c, admission.View, admission.Client.Any()); err != nil {
		return Page[Client]{}, err
	}
	parts, missing, err := clientsOp.All(ctx, m, c, q)
	var all []Client
	for _, p := range parts {
		all = append(all, p.Items...)
	}
	page := pageOfClients(all, q.Paging)
	for _, p := range parts {
		page.Total = max(page.Total, p.Total)
		if p.Next != "" && len(page.Items) > 0 {
			page.Next = page.Items[len(page.Items)-1].key()
		}
	}
	page.Missing = missing
	return page, err
}
