package administration

import (
	"context"

	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/storage/entry"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/definitions"
)

// UPDATE_AND_CREATE_SUBSCRIPTIONGROUP (200)
func updateGroup(ctx context.Context, r *request) *protocol.Command {
	var body protocol.SubscriptionGroupConfig
	if err := protocol.ParseJSON(r.Body, &body); err != nil {
		return r.fail(err)
	}
	return putGroups(ctx, r, []protocol.SubscriptionGroupConfig{body})
}

// UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST (225)
func updateGroupList(ctx context.Context, r *request) *protocol.Command {
	var body protocol.SubscriptionGroupList
	if err := protocol.ParseJSON(r.Body, &body); err != nil {
		return r.fail(err)
	}
	return putGroups(ctx, r, body.GroupConfigList)
}

func putGroups(ctx context.Context, r *request, groups []protocol.SubscriptionGroupConfig) *protocol.Command {
	if err := admitNames(r, admission.Group, groups, func(g protocol.SubscriptionGroupConfig) string { return g.GroupName }); err != nil {
		return r.fail(err)
	}
	entries := make([]entry.Group, len(groups))
	for i := range groups {
		entries[i] = definitions.GroupEntry(&groups[i])
	}
	if err := r.admin().PutGroups(ctx, entries); err != nil {
		return r.fail(err)
	}
	return r.ok()
}

// DELETE_SUBSCRIPTIONGROUP (207)
func deleteGroup(ctx context.Context, r *request) *protocol.Command {
	var h protocol.DeleteSubscriptionGroupRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	if err := r.admin().DeleteGroupOn(ctx, h.GroupName, r.namedShard(), h.CleanOffset); err != nil {
		return r.fail(err)
	}
	return r.ok()
}

// GET_ALL_SUBSCRIPTIONGROUP_CONFIG (201)
func allGroups(_ context.Context, r *request) *protocol.Command {
	var h protocol.GetAllSubscriptionGroupRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	groups, counter, changed := r.b.Registry.Groups()
	body := protocol.SubscriptionGroupWrapper{
		DataVersion:            protocol.DataVersion{Counter: counter, Timestamp: changed},
		ForbiddenTable:         map[string]map[string]int32{},
		SubscriptionGroupTable: map[string]protocol.SubscriptionGroupConfig{},
	}
	total := len(groups)
	if h.HasGroupSeq || h.HasMaxGroupNum {
		groups = page(groups, h.GroupSeq, h.MaxGroupNum, h.DataVersion, body.DataVersion)
	}
	for i := range groups {
		g := &groups[i]
		c := definitions.GroupConfig(g)
		if r.asksForIDs() {
			c.ID = entry.IDText(g.ID)
		}
		body.SubscriptionGroupTable[g.Name] = c
		for _, topic := range g.Forbidden {
			if body.ForbiddenTable[g.Name] == nil {
				body.ForbiddenTable[g.Name] = map[string]int32{}
			}
			body.ForbiddenTable[g.Name][topic] = forbiddenRead
		}
	}
	a := r.json(protocol.AppendJSON(nil, &body))
	a.Ext.SetInt("totalGroupNum", int64(total))
	return a
}

// forbiddenRead is RocketMQ's bit of what a group may not read.
const forbiddenRead = 1 << 2

// maxPage is the maximum number of entries in one answer of a paged table.
const maxPage = 2000

// page cuts a page out of a table; a table that has changed since the first page begins anew.
func page[T any](all []T, seq, n int32, asked string, now protocol.DataVersion) []T {
	var v protocol.DataVersion
	if asked == "" || protocol.ParseJSON([]byte(asked), &v) != nil || v != now {
		seq = 0
	}
	if n <= 0 || n > maxPage {
		n = maxPage
	}
	from := min(max(int(seq), 0), len(all))
	return all[from:min(from+int(n), len(all))]
}

// GET_SUBSCRIPTIONGROUP_CONFIG (352): makes the group when that is allowed, as RocketMQ does.
func getGroup(ctx context.Context, r *request) *protocol.Command {
	var h protocol.GetSubscriptionGroupRequest
	if err := h.Decode(&r.Ext); err != nil {
		return r.fail(err)
	}
	g, ok := r.b.Group(h.Group)
	if !ok {
		if err := r.b.Registry.EnsureGroups(ctx, []string{h.Group}); err != nil {
			return r.fail(err)
		}
		if g, ok = r.b.Group(h.Group); !ok {
			return r.fail(&refusal.Error{Reason: refusal.GroupNotFound, Text: "No group in this broker. group: " + h.Group})
		}
	}
	c := definitions.GroupConfig(&g)
	return r.json(protocol.AppendJSON(nil, &c))
}
