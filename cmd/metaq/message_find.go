package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/cmd/metaq/internal/cli"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/browse"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// finder runs the searches that only a MetaQ server has: without a topic, and in bodies.
type finder struct {
	server *cli.Admin
	client *admin.Client
}

// byIDAtAnyAge is byID, and with a topic also searches its messages that are older than the log.
func (f finder) byIDAtAnyAge(ctx context.Context, cmd *cobra.Command, flags *getFlags, id string) (admin.Message, error) {
	m, err := f.byID(ctx, flags.topic, id)
	if err == nil || flags.topic == "" {
		return m, err
	}
	older, searchErr := f.beyondLog(ctx, cmd, &getFlags{topic: flags.topic, from: flags.from, only: flags.only, maxSearch: flags.maxSearch, count: 1}, id)
	if len(older) > 0 {
		return older[0], nil
	}
	return m, errors.Join(err, searchErr)
}

// byID finds a message by its offset id, or by its unique key in any topic.
func (f finder) byID(ctx context.Context, topic, id string) (admin.Message, error) {
	m, err := f.client.ByID(ctx, topic, id)
	if err == nil || topic != "" {
		return m, err
	}
	found, searchErr := f.anywhere(ctx, url.Values{"id": {id}})
	switch {
	case cli.Unserved(searchErr):
		return m, err
	case searchErr != nil:
		return m, fmt.Errorf("%w; in all topics: %w", err, searchErr)
	case len(found) == 0:
		return m, fmt.Errorf("no message has the id %s, in any topic that you may read; for the messages of a topic, also those in the archive, give --topic", id)
	}
	original := browse.Original(found)
	return f.client.ByID(ctx, original.Topic, original.OffsetID)
}

// byKey finds the newest messages with a key in any topic.
func (f finder) byKey(ctx context.Context, flags *getFlags) ([]admin.Message, error) {
	from, err := cli.PositionText(cmp.Or(flags.from, "earliest"), time.Now())
	if err != nil {
		return nil, err
	}
	found, err := f.anywhere(ctx, url.Values{"key": {flags.key}, "from": {from}, "limit": {strconv.Itoa(flags.count)}})
	if cli.Unserved(err) {
		return nil, fmt.Errorf("this server does not search all topics for you, so --topic is needed: %w", err)
	}
	if err != nil {
		return nil, err
	}
	return f.whole(ctx, found)
}

func (f finder) anywhere(ctx context.Context, query url.Values) ([]browse.Message, error) {
	api, err := f.server.AnyBroker(ctx, f.client)
	if err != nil {
		return nil, err
	}
	query.Set("body_limit", "1")
	return apiclient.All[browse.Message](ctx, api, "/messages?"+query.Encode(), 0)
}

// whole reads the complete messages that a search has found, through the classic protocol.
func (f finder) whole(ctx context.Context, found []browse.Message) (list []admin.Message, _ error) {
	for _, ref := range found {
		m, err := f.client.ByID(ctx, ref.Topic, ref.OffsetID)
		if err != nil {
			return nil, err
		}
		list = append(list, m)
	}
	return list, nil
}

// inBodies searches a topic for a text.
func (f finder) inBodies(ctx context.Context, cmd *cobra.Command, flags *getFlags) ([]admin.Message, error) {
	condition := url.Values{"text": {flags.contains}}
	if flags.field != "" {
		condition.Set("field", flags.field)
	}
	found, err := f.scan(ctx, cmd, flags, condition)
	if cli.Unserved(err) {
		return nil, fmt.Errorf("--contains needs a MetaQ server that searches in bodies, and the right to view the topic: %w", err)
	}
	return found, err
}

// beyondLog searches the messages of a topic that the index lacks, because they are older than the log, for an id or else for --key.
func (f finder) beyondLog(ctx context.Context, cmd *cobra.Command, flags *getFlags, id string) ([]admin.Message, error) {
	found, err := f.scan(ctx, cmd, flags, url.Values{"id": {id}})
	if code := cli.ProblemCode(err); cli.Unserved(err) || code == "invalid-parameter" || code == "topic-not-found" { // an older release asks for a text
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("search the messages that are older than the log: %w", err)
	}
	return found, nil
}

// withOlder adds such messages to those with --key, if the index has found none or if --from asks for the first ones.
func (f finder) withOlder(ctx context.Context, cmd *cobra.Command, flags *getFlags, indexed []admin.Message) ([]admin.Message, error) {
	if len(indexed) > 0 && flags.from == "" {
		return indexed, nil
	}
	older, err := f.beyondLog(ctx, cmd, flags, "")
	older = slices.DeleteFunc(older, func(m admin.Message) bool { // the log may have lost a segment since the first search
		return slices.ContainsFunc(indexed, func(other admin.Message) bool { return other.OffsetID == m.OffsetID })
	})
	found := append(older, indexed...)
	return found[:min(len(found), flags.count)], err
}

// scan reads a topic from its oldest message on, until it has --count matches or has examined --max-search messages.
func (f finder) scan(ctx context.Context, cmd *cobra.Command, flags *getFlags, condition url.Values) ([]admin.Message, error) {
	api, err := f.server.AnyBroker(ctx, f.client)
	if err != nil {
		return nil, err
	}
	query, err := f.topicQuery(ctx, flags, cmp.Or(flags.from, "earliest"))
	if err != nil {
		return nil, err
	}
	maps.Copy(query, condition)
	status := cli.NewStatusLine(cmd)
	defer status.Clear()
	var found []browse.Message
	var page browse.BodyMatches
	for more := true; more; more = page.Next != "" && len(found) < flags.count && page.Searched < flags.maxSearch {
		query.Set("limit", strconv.Itoa(min(flags.count-len(found), manage.MaxLimit)))
		query.Set("bound", strconv.FormatInt(min(flags.maxSearch-page.Searched, 50_000), 10))
		query.Set("cursor", page.Next)
		page = browse.BodyMatches{}
		switch err := api.Do(ctx, http.MethodGet, cli.Path("topics", flags.topic, "search")+"?"+query.Encode(), nil, &page); {
		case err != nil:
			return nil, err
		case len(page.Missing) > 0:
			return nil, fmt.Errorf("no answer from shard %s: see `metaq cluster status`", strings.Join(page.Missing, ", "))
		}
		found = append(found, page.Items...)
		status.Set("%s %d found", cli.Bar(float64(page.Searched)/float64(max(page.Searched+page.Remaining, 1))), len(found))
	}
	status.Clear()
	if page.Next != "" && (condition.Get("id") == "" || len(found) == 0) {
		cli.Done(cmd, "searched %s of %s; raise --count or --max-search, or set --from, to find more", cli.Thousands(float64(page.Searched)),
			cli.Counted(page.Searched+page.Remaining, "message"))
	}
	return f.whole(ctx, found)
}

// defaultSearchDepth is how many of its newest messages a shard examines when a search has no start position or key.
const defaultSearchDepth = 4096

// inTopic has the server find the newest messages that pass the filters, or those from --from on.
func (f finder) inTopic(ctx context.Context, cmd *cobra.Command, flags *getFlags) ([]admin.Message, error) {
	query, err := f.topicQuery(ctx, flags, flags.from)
	if err != nil {
		return nil, err
	}
	query.Set("limit", strconv.Itoa(min(flags.count, manage.MaxLimit)))
	var found []browse.Message
	api, err := f.server.AnyBroker(ctx, f.client)
	if err == nil {
		overHTTP := api.Client // the classic protocol does not carry this route
		overHTTP.Classic = false
		found, err = apiclient.All[browse.Message](ctx, &overHTTP, cli.Path("topics", flags.topic, "messages")+"?"+query.Encode(), flags.count)
	}
	switch {
	case cli.Unserved(err):
		return nil, fmt.Errorf("--sql and a key with a space need a MetaQ server, and the right to view the topic: %w", err)
	case err != nil:
		return nil, err
	case flags.from+flags.key == "" && len(found) < flags.count:
		cli.Done(cmd, "note: at most the newest %d messages of each shard were examined; --from earliest examines all", defaultSearchDepth)
	}
	return f.whole(ctx, found)
}

// topicQuery has the filters as the API takes them. from may be empty.
func (f finder) topicQuery(ctx context.Context, flags *getFlags, from string) (query url.Values, err error) {
	query = url.Values{"tag": {flags.tag}, "key": {flags.key}, "shard": {flags.only.Broker}, "body_limit": {"1"}}
	if flags.sql != "" {
		query.Del("tag")
		query.Set("sql", flags.sql)
	}
	if from != "" {
		if from, err = cli.PositionText(from, time.Now()); err != nil {
			return nil, err
		}
		query.Set("from", from)
	}
	if flags.only.ID < 0 {
		return query, nil
	}
	query.Set("queue", fmt.Sprint(flags.only.ID))
	route, err := f.client.Route(ctx, flags.topic) // the server would find nothing in a queue that does not exist
	if err == nil {
		_, err = flags.only.Select(flags.topic, route.ReadQueues(), "read")
	}
	return query, err
}
