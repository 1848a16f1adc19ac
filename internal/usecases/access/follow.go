package access

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/metaqio/metaq/internal/broker"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/observe/audit"
	"github.com/metaqio/metaq/internal/broker/state/records"
	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/broker/transfer/backups"
	"github.com/metaqio/metaq/internal/broker/transfer/importing"
)

// origins has the users that imports have made, by name, until their brokers are switched. A row outlives its user, so that an import does not bring
// back a user who was removed here. Part of the on-disk format.
const origins = records.Table[origin]("imported-users")

type origin struct {
	Created time.Time         `json:"created"` // when the account was created; a later account with the same name is another user
	Brokers map[string][]byte `json:"brokers"` // the source brokers that have the user, each with the digest of its last report
}

// SourceUser is a user of a broker that is being imported.
type SourceUser struct {
	Name          string `json:"name"`
	Secret        string `json:"secret"`
	Administrator bool   `json:"administrator,omitempty" doc:"Otherwise it becomes a service."`
	Disabled      bool   `json:"disabled,omitempty"`
	Rules         []Rule `json:"rules,omitempty"`
}

// SourceUsers describes the users of the source broker of an import.
type SourceUsers struct {
	Users  []SourceUser `json:"users,omitempty" doc:"Some or all of them."`
	All    []string     `json:"all,omitempty" doc:"The names of all. If they are given, the others that the import has made are deleted."`
	DryRun bool         `json:"dry_run,omitempty" doc:"Only list the users that cannot follow. The import need not have begun."`
}

// UserNote is a remark about a user that an import has changed or deleted, or could not synchronize with the source broker.
type UserNote struct {
	User string `json:"user"`
	Note string `json:"note"`
}

// Follow synchronizes users from a broker that is being imported: it creates them, and applies the source's changes since the last call. It
// never changes a user that was not created by an import. Once the shard serves clients, Follow changes no users, and forgets which users
// the source has.
func (s *Service) Follow(ctx context.Context, c *broker.Caller, shard string, in SourceUsers) ([]UserNote, error) {
	if err := s.broker.Admit(c, admission.ManageUsers, admission.User.Any()); err != nil {
		return nil, err
	}
	s.following.Lock()
	defer s.following.Unlock()
	state, begun := importing.Imports.Get(s.records, shard)
	if err := backups.CheckReleased(s.records, shard, state.Value.Begun); err != nil {
		return nil, err
	}
	f := &follower{Service: s, caller: c, shard: shard, begun: state.Value.Begun, dryRun: in.DryRun}
	switch serves := state.Value.Phase.Serves(); {
	case !begun && !in.DryRun:
		return nil, refusal.New(refusal.NotFound, "no broker is being imported as %.127s", shard)
	case serves && in.DryRun:
		return nil, nil
	case serves:
		return nil, f.release(ctx)
	}
	for _, u := range in.Users {
		if err := f.recordRefusal(u.Name, "is not copied", f.put(ctx, u)); err != nil {
			return nil, err
		}
	}
	if len(in.All) > 0 && !in.DryRun {
		if err := f.prune(ctx, in.All); err != nil {
			return nil, err
		}
	}
	return f.remarks, nil
}

// follower is the state of one call of Follow.
type follower struct {
	*Service
	caller  *broker.Caller
	shard   string
	begun   time.Time
	dryRun  bool
	remarks []UserNote
}

func (f *follower) addRemark(user, format string, args ...any) {
	f.remarks = append(f.remarks, UserNote{user, fmt.Sprintf(format, args...)})
}

// recordRefusal records an error that concerns only one user as a remark. It returns all other errors.
func (f *follower) recordRefusal(user, outcome string, err error) error {
	if err == nil || errors.Is(err, records.ErrConflict) {
		return err
	}
	if reason := refusal.Of(err).Reason; reason != refusal.InvalidParameter && reason != refusal.Conflict {
		return err
	}
	f.addRemark(user, "%s: %v", outcome, err)
	return nil
}

// change calls upsert or, in a dry run, only calls edit.
func (f *follower) change(ctx context.Context, name string, edit func(*account) (*audit.Change, error)) error {
	if !f.dryRun {
		return f.upsert(ctx, f.caller, name, edit)
	}
	_, err := edit(f.copyOf(name))
	return err
}

func (f *follower) put(ctx context.Context, u SourceUser) error {
	name := canonical(u.Name)
	row, _ := origins.Get(f.records, name)
	// The import's start time is included, so that a later import applies the user again. Marshalling text and times cannot fail.
	said, _ := json.Marshal([]any{f.begun, u})
	digest := sha256.Sum256(said)
	last, seen := row.Value.Brokers[f.shard]
	if bytes.Equal(last, digest[:]) {
		return nil
	}
	var outcome string
	err := f.change(ctx, name, func(a *account) (*audit.Change, error) {
		event, next := &audit.Change{Action: "update", Before: a.summary()}, *a
		err := f.mirror(&next, u)
		same := err == nil && sameJSON(event.Before, next.summary())
		switch made := row.Value.made(a); {
		case a.Name == "" && err != nil:
			return nil, err
		case a.Name == "":
			event = &audit.Change{Action: "create"}
		case same && !made:
			return nil, errUnchanged
		case !made:
			return nil, refusal.New(refusal.Conflict, "MetaQ has another user of that name, which no running import has made: remove or adapt that one")
		case same:
		case !seen:
			return nil, refusal.New(refusal.Conflict, "it differs from the user of %s, and MetaQ has one for all shards: make them the same",
				strings.Join(slices.Sorted(maps.Keys(row.Value.Brokers)), ", "))
		case err != nil: // its old rights may be more than it has now
			next, outcome = *a, fmt.Sprintf("is disabled, because its change on the source cannot be copied: %v", err)
			next.Disabled, next.Sessions = true, nil
		default:
			outcome = "has changed on the source, and so in MetaQ"
		}
		brokers := map[string][]byte{}
		maps.Copy(brokers, row.Value.Brokers)
		brokers[f.shard] = digest[:]
		*a = next
		a.with = []records.Change{origins.Put(name, origin{a.Created, brokers}).If(row.Version)}
		event.After = a.summary()
		if same {
			return nil, nil
		}
		return event, nil
	})
	if errors.Is(err, errUnchanged) {
		return nil
	}
	if err == nil && outcome != "" && !f.dryRun {
		f.addRemark(u.Name, "%s", outcome)
	}
	return err
}

var errUnchanged = errors.New("there is nothing to write")

func (o origin) made(a *account) bool {
	return a.Name != "" && len(o.Brokers) > 0 && a.Created.Equal(o.Created)
}

func sameJSON(a, b any) bool {
	x, _ := json.Marshal(a) // summaries always have JSON
	y, _ := json.Marshal(b)
	return bytes.Equal(x, y)
}

// mirror gives a copy of an account the role, state, key and rules of a source's user, and no others.
func (s *Service) mirror(a *account, u SourceUser) error {
	switch {
	case !s.Enabled():
		return errNoUsers
	case u.Secret == "":
		return invalid("the source does not tell its secret")
	}
	change := AccountChange{Name: u.Name, Create: a.Name == "", Administrator: &u.Administrator, Disabled: &u.Disabled, Secret: u.Secret}
	if _, err := s.applyAccountChange(a, change); err != nil {
		return err
	}
	a.rules = nil
	_, _, err := s.putRules(a, u.Rules)
	return err
}

// claimed lists the origins that name the broker.
func (f *follower) claimed() []records.Row[origin] {
	return slices.DeleteFunc(slices.Collect(origins.Ascend(f.records, "")), func(r records.Row[origin]) bool { return r.Value.Brokers[f.shard] == nil })
}

// without returns the record change that removes the source broker from an origin.
func (f *follower) without(row records.Row[origin]) records.Change {
	brokers := maps.Clone(row.Value.Brokers)
	delete(brokers, f.shard)
	if len(brokers) == 0 {
		return origins.Delete(row.Key)
	}
	return origins.Put(row.Key, origin{row.Value.Created, brokers})
}

func (f *follower) release(ctx context.Context) error {
	var changes []records.Change
	for _, row := range f.claimed() {
		changes = append(changes, f.without(row))
	}
	return f.records.WriteAll(ctx, changes...)
}

// prune deletes the users that the broker no longer has.
func (f *follower) prune(ctx context.Context, all []string) error {
	has := make(map[string]bool, len(all))
	for _, name := range all {
		has[canonical(name)] = true
	}
	for _, row := range f.claimed() {
		if !has[row.Key] {
			if err := f.recordRefusal(row.Key, "is deleted on the source, and stays in MetaQ", f.remove(ctx, row)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f *follower) remove(ctx context.Context, row records.Row[origin]) error {
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(row.Value.Brokers)), func(shard string) bool {
		state, begun := importing.Imports.Get(f.records, shard)
		return shard == f.shard || !begun || state.Value.Phase.Serves()
	})
	outcome := ""
	err := f.upsert(ctx, f.caller, row.Key, func(a *account) (event *audit.Change, _ error) {
		switch {
		case !row.Value.made(a):
		case len(others) > 0:
			outcome = "is deleted on this broker, and stays in MetaQ while it is on " + strings.Join(others, ", ")
		default:
			event, outcome = &audit.Change{Action: "delete", Before: a.summary()}, "is deleted on the source, and so in MetaQ"
			*a = account{}
		}
		a.with = []records.Change{f.without(row)}
		return event, nil
	})
	if err == nil && outcome != "" {
		f.addRemark(row.Key, "%s", outcome)
	}
	return err
}
