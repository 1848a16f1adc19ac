package importer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/protocols/apiclient"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/manage"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

// usersAtOnce bounds those of one request: each may have hundreds of rules.
const usersAtOnce = 16

// examineAccess compares what the two sides ask of clients. It returns why the switch would let in clients that the source refuses, or "".
func (j *job) examineAccess(ctx context.Context, settings map[string]string, f *Findings) (opens string, _ error) {
	var ours manage.Authentication
	if err := j.Target.Do(ctx, http.MethodGet, "/access/mode", nil, &ours); err != nil {
		return "", err
	}
	acl1 := settings["aclEnable"] == "true"
	keys, rules := acl1 || settings["authenticationEnabled"] == "true", acl1 || settings["authorizationEnabled"] == "true"
	switch shard, required := j.state.Shard, ours.Mode == "true"; {
	case (keys || rules) && !required:
		return fmt.Sprintf("%s requires keys, and MetaQ would serve everybody (require-authentication is %s): run `metaq access enable`", shard, ours.Mode), nil
	case rules && !ours.EnforceRules:
		return shard + " enforces rules, and MetaQ would let every key do everything: run `metaq cluster config enforce-rules=true`", nil
	case required && !keys && !rules:
		f.remark("%s serves clients without a key, and MetaQ will refuse them (require-authentication)", shard)
	case required && !rules && ours.EnforceRules:
		f.remark("%s enforces no rules, and MetaQ will refuse what no rule allows (enforce-rules)", shard)
	}
	return "", nil
}

// readUsers lists those of a broker that authenticates its clients, by name.
func (j *job) readUsers(ctx context.Context, settings map[string]string) (users []access.SourceUser, _ error) {
	if settings["authenticationEnabled"] != "true" {
		return nil, nil
	}
	list, err := j.broker.Users(ctx)
	for _, u := range list {
		user := access.SourceUser{
			Name: u.Username, Secret: u.Password, Administrator: strings.EqualFold(u.UserType, "Super"), Disabled: strings.EqualFold(u.UserStatus, "disable"),
		}
		for _, p := range u.Policies {
			for _, e := range p.Entries {
				user.Rules = append(user.Rules, access.Rule{Policy: p.PolicyType, Resource: e.Resource, Actions: e.Actions, Sources: e.SourceIps, Decision: e.Decision})
			}
		}
		users = append(users, user)
	}
	slices.SortFunc(users, func(a, b access.SourceUser) int { return strings.Compare(a.Name, b.Name) })
	return users, err
}

// examineUsers names those that cannot follow, and returns how many there are in all.
func (j *job) examineUsers(ctx context.Context, settings map[string]string, f *Findings) (int, error) {
	users, err := j.readUsers(ctx, settings)
	if err != nil {
		return 0, err
	}
	return len(users), j.putUsers(ctx, users, true, f.remark)
}

// copyUsers has MetaQ's users follow the broker's. One that cannot is named, and does not stop the import.
func (j *job) copyUsers(ctx context.Context) error {
	settings, err := j.broker.Settings(ctx)
	if err != nil {
		return err
	}
	users, err := j.readUsers(ctx, settings)
	if err != nil || reflect.DeepEqual(users, j.users) {
		return err
	}
	say := func(format string, args ...any) { j.Say("%s: %s", j.state.Shard, fmt.Sprintf(format, args...)) }
	if err = j.putUsers(ctx, users, false, say); err == nil {
		j.users = users
	}
	return err
}

// putUsers sends all users of the broker.
func (j *job) putUsers(ctx context.Context, users []access.SourceUser, dryRun bool, tell func(format string, args ...any)) error {
	var names []string
	spelled := map[string]string{}
	users = slices.DeleteFunc(slices.Clone(users), func(u access.SourceUser) bool {
		other, taken := spelled[strings.ToLower(u.Name)]
		if taken {
			tell("user %s is not copied: MetaQ's names ignore case, and there is also %s", u.Name, other)
		} else {
			names, spelled[strings.ToLower(u.Name)] = append(names, u.Name), u.Name
		}
		return taken
	})
	for part := range slices.Chunk(users, usersAtOnce) {
		var page manage.Page[access.UserNote]
		err := j.post(ctx, "/users", queryIf(dryRun, access.SourceUsers{Users: part, All: names, DryRun: dryRun}), &page)
		if isUnknownRoute(err) {
			return j.addUsers(ctx, users, dryRun, tell)
		}
		if err != nil {
			return err
		}
		for _, n := range page.Items {
			tell("user %s %s", n.User, n.Note)
		}
		names = nil
	}
	return nil
}

// releaseUsers ends the following of users once the shard serves.
func (j *job) releaseUsers(ctx context.Context) error {
	if err := j.post(ctx, "/users", access.SourceUsers{}, nil); !isUnknownRoute(err) {
		return err
	}
	return nil
}

func isUnknownRoute(err error) bool {
	p, ok := errors.AsType[*problem.Problem](err)
	return ok && p.Code == "unknown-route"
}

// addUsers is putUsers for a server of an older release, which only adds users and rules.
func (j *job) addUsers(ctx context.Context, users []access.SourceUser, dryRun bool, tell func(format string, args ...any)) error {
	tell("MetaQ has an older release, which keeps the users and rules that the source deletes: upgrade all nodes before the import")
	for _, u := range users {
		if u.Disabled {
			tell("user %s is disabled; if it was copied before, disable it with `metaq access user`", u.Name)
			continue
		}
		account := access.ImportedAccount{Name: u.Name, Secret: u.Secret, Administrator: u.Administrator, Rules: u.Rules, DryRun: dryRun}
		err := j.Target.Do(ctx, http.MethodPost, "/access/import", account, nil)
		if p, refused := errors.AsType[*problem.Problem](err); refused && p.Status < http.StatusTooManyRequests {
			tell("user %s is not copied: %v", u.Name, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// queryIf marks the body of a dry run, so that it is repeated at another node.
func queryIf(dryRun bool, body any) any {
	if dryRun {
		return apiclient.Query{Body: body}
	}
	return body
}
