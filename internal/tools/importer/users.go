package importer

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/tools/importer/source"
	"github.com/metaqio/metaq/internal/usecases/access"
	"github.com/metaqio/metaq/internal/usecases/problem"
)

// readUsers lists those of a broker that authenticates its clients.
func readUsers(ctx context.Context, b *source.Broker, settings map[string]string) ([]source.User, error) {
	if settings["authenticationEnabled"] != "true" {
		return nil, nil
	}
	return b.Users(ctx)
}

// copyUsers copies the users that differ from those of the last call. One that MetaQ refuses is named, and does not stop the import.
func (j *job) copyUsers(ctx context.Context, copied *[]source.User) error {
	settings, err := j.broker.Settings(ctx)
	if err != nil {
		return err
	}
	users, err := readUsers(ctx, j.broker, settings)
	if err != nil {
		return err
	}
	for _, u := range users {
		if slices.ContainsFunc(*copied, func(old source.User) bool { return reflect.DeepEqual(old, u) }) {
			continue
		}
		why, err := j.putUser(ctx, &u, false)
		if err != nil {
			return err
		}
		if why != "" {
			j.Say("%s: user %s is not copied: %s", j.state.Shard, u.Username, why)
		}
	}
	*copied = users
	return nil
}

// putUser says why a user cannot be copied, or "".
func (im *Importer) putUser(ctx context.Context, u *source.User, dryRun bool) (why string, _ error) {
	if strings.EqualFold(u.UserStatus, "disable") {
		return "the user is disabled; if it was copied before, disable it with `metaq access user`", nil
	}
	account := access.ImportedAccount{Name: u.Username, Secret: u.Password, Administrator: strings.EqualFold(u.UserType, "Super"), DryRun: dryRun}
	for _, p := range u.Policies {
		for _, e := range p.Entries {
			account.Rules = append(account.Rules, access.Rule{Policy: p.PolicyType, Resource: e.Resource, Actions: e.Actions, Sources: e.SourceIps, Decision: e.Decision})
		}
	}
	var result access.ImportResult
	err := im.Target.Do(ctx, http.MethodPost, "/access/import", account, &result)
	if p, refused := errors.AsType[*problem.Problem](err); refused && p.Status < http.StatusTooManyRequests {
		return err.Error(), nil
	}
	if len(result.Other) > 0 && !dryRun {
		im.Say("user %s keeps rules that the source does not have: see `metaq access rule list %[1]s`", u.Username)
	}
	return "", err
}
