package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/base/spelling"
	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

// A Directory looks up which topics, groups and users a server has. If a lookup fails, for example without permission, the name counts as
// existing.
type Directory struct {
	lacks func(context.Context, Name) bool
	list  func(ctx context.Context, kind string) []string
}

// ClassicDirectory returns a Directory that uses RocketMQ's requests, which cannot look up users.
func ClassicDirectory(c *admin.Client) Directory {
	lacks := func(ctx context.Context, n Name) bool {
		var err error
		switch n.Kind {
		case KindTopic:
			_, err = c.Topic(ctx, n.Stored)
		case KindGroup:
			_, err = c.Group(ctx, n.Stored)
		}
		return errors.Is(err, admin.ErrNotThere)
	}
	return Directory{lacks, func(ctx context.Context, kind string) (list []string) {
		if kind == KindTopic {
			topics, _ := c.Topics(ctx)
			for _, t := range topics {
				list = append(list, t.Name)
			}
			return list
		}
		groups, _ := c.Groups(ctx)
		for _, g := range groups {
			list = append(list, g.Name)
		}
		return list
	}}
}

// APIDirectory returns a Directory that uses the HTTP API.
func APIDirectory(c apiclient.Doer) Directory {
	list := func(ctx context.Context, kind string) (list []string) {
		path := "/" + kind + "s?limit=1000"
		if kind != KindUser {
			path += "&system=true"
		}
		items, _ := apiclient.All[struct{ Name string }](ctx, c, path, 0)
		for _, item := range items {
			list = append(list, item.Name)
		}
		return list
	}
	return Directory{func(ctx context.Context, n Name) bool {
		if n.Kind != KindUser {
			return ProblemCode(c.Do(ctx, http.MethodGet, Path(n.Kind+"s", n.Stored), nil, nil)) == n.Kind+"-not-found"
		}
		var me struct {
			Enabled bool
			User    string
		}
		if c.Do(ctx, http.MethodGet, "/access", nil, &me) != nil || strings.EqualFold(me.User, n.Stored) {
			return false
		}
		users := list(ctx, KindUser)
		return !me.Enabled || users != nil && !slices.Contains(users, strings.ToLower(n.Stored))
	}, list}
}

// missingError reports that a name does not exist, in the command's wording instead of the server's.
type missingError struct {
	text  string
	cause error
}

func (e *missingError) Error() string { return e.text }
func (e *missingError) Unwrap() error { return e.cause }

// Require fails if a name on the command line does not exist on the server. Commands call it before printing an empty result, which would
// hide a typing error. If kinds are given, only names of these kinds are checked.
func (d Directory) Require(ctx context.Context, kinds ...string) error {
	for _, n := range givenNames(ctx) {
		if (kinds == nil || slices.Contains(kinds, n.Kind)) && d.lacks(ctx, n) {
			return &missingError{d.describeMissing(ctx, n), admin.ErrNotThere}
		}
	}
	return nil
}

// Nearest returns the display form of the most similar other name of the same kind, or "" if no name is similar.
func (d Directory) Nearest(ctx context.Context, n Name) string {
	var others []string
	for _, stored := range d.list(ctx, n.Kind) {
		if stored != n.Stored {
			others = append(others, Name{n.Kind, stored}.Shown())
		}
	}
	return Nearest(n.Shown(), others)
}

// Nearest is [spelling.Nearest] that also finds a short word with two letters swapped, and the only word with a given beginning.
func Nearest(wrong string, known []string) string {
	plain := spelling.Plain(wrong)
	var longer []string
	for _, word := range known {
		other := spelling.Plain(word)
		if other == plain || swapped(plain, other) {
			return word
		}
		if len(plain) >= 3 && strings.HasPrefix(other, plain) {
			longer = append(longer, word)
		}
	}
	if near := spelling.Nearest(wrong, known); near != "" || len(longer) != 1 {
		return near
	}
	return longer[0]
}

func swapped(a, b string) bool {
	for i := 1; i < len(a) && len(a) == len(b); i++ {
		if a[:i-1]+a[i:i+1]+a[i-1:i]+a[i+1:] == b {
			return true
		}
	}
	return false
}

func (d Directory) describeMissing(ctx context.Context, n Name) string {
	text := fmt.Sprintf("there is no %s %.255q", n.Kind, n.Shown())
	if near := d.Nearest(ctx, n); near != "" {
		return fmt.Sprintf("%s; did you mean %q?", text, near)
	}
	if n.Kind == KindUser {
		return text + "; see `metaq access user list`"
	}
	return text + "; see `metaq " + n.Kind + " list`"
}

// Explain rewords an error about a missing topic or group. Servers word these for RocketMQ's clients, some of which match the texts.
func (d Directory) Explain(ctx context.Context, err error) error {
	if _, explained := errors.AsType[*missingError](err); explained {
		return err
	}
	kind, said := missingKind(err)
	if kind == "" {
		return err
	}
	given := slices.DeleteFunc(slices.Clone(givenNames(ctx)), func(n Name) bool { return n.Kind != kind })
	ours := said
	if i := slices.IndexFunc(given, func(n Name) bool { return d.lacks(ctx, n) }); i >= 0 {
		ours = d.describeMissing(ctx, given[i])
		if setting := "auto-create-" + kind + "s"; strings.Contains(said, setting) {
			ours += "\n" + setting + " is off: create it with `metaq " + kind + " create`"
		}
	} else if isForClients(said) {
		ours = "there is no such " + kind + " on the broker that was asked"
		if len(given) == 1 && strings.Contains(said, given[0].Stored) {
			ours = fmt.Sprintf("there is no %s %.255q on the broker that was asked", kind, given[0].Shown())
		}
	}
	return &missingError{strings.ReplaceAll(err.Error(), said, ours), err}
}

func isForClients(text string) bool {
	return slices.ContainsFunc([]string{"_NOT_EXIST", "apply first", "] not exist", "group not exist"}, func(s string) bool { return strings.Contains(text, s) })
}

// missingKind reports whether an error is about a missing topic or group, and which part of its text says so.
func missingKind(err error) (kind, said string) {
	if p, ok := errors.AsType[*problem.Problem](err); ok {
		return map[string]string{"topic-not-found": KindTopic, "group-not-found": KindGroup}[p.Code], p.Error()
	}
	if e, ok := errors.AsType[*admin.Error](err); ok {
		return map[int32]string{protocol.RespTopicNotExist: KindTopic, protocol.RespSubscriptionGroupNotExist: KindGroup}[e.Code], e.Error()
	}
	if !errors.Is(err, admin.ErrNotThere) {
		return "", ""
	}
	if found := notThere.FindStringSubmatch(err.Error()); found != nil {
		return found[2], found[1]
	}
	return "", ""
}

// notThere is how client/admin says that a topic or group is missing.
var notThere = regexp.MustCompile(`(?m)(?:^|: )((topic|group) \S+ ` + admin.ErrNotThere.Error() + `)`)
