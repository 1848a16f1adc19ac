package administration

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/access"
)

// The users of RocketMQ's Auth 2.0. A Super user is an administrator, and the password is the secret of the user's only key.

// withAccess serves a request by the use cases of users, which only the control shard has.
func withAccess(serve func(context.Context, *request, *access.Service) *protocol.Command) handler {
	return func(ctx context.Context, r *request) *protocol.Command {
		if r.users == nil {
			return r.Reply(protocol.RespRequestCodeNotSupported, "this server has no users")
		}
		return serve(ctx, r, r.users())
	}
}

// changedAccess answers a change of users or rules. RocketMQ has one code for all that is wrong with such a request.
func (r *request) changedAccess(err error) *protocol.Command {
	if err == nil {
		return r.ok()
	}
	a := r.fail(err)
	if reason := refusal.Of(err).Reason; reason == refusal.NotFound || reason == refusal.Conflict || reason == refusal.InvalidParameter {
		a.Code = protocol.RespNoPermission
	}
	return a
}

// unlessMissing turns the deletion of what is not there into a success: tools repeat a request at each broker.
func unlessMissing(err error) error {
	if err != nil && refusal.Of(err).Reason == refusal.NotFound {
		return nil
	}
	return err
}

var errNoUsername = refusal.New(refusal.InvalidParameter, "the username is blank")

// either parses a word that is one of two, or absent.
func either(field, word, yes, no string) (*bool, error) {
	switch {
	case word == "":
		return nil, nil
	case strings.EqualFold(word, yes), strings.EqualFold(word, no):
		return new(strings.EqualFold(word, yes)), nil
	}
	return nil, refusal.New(refusal.InvalidParameter, "the %s is %.40q; %s and %s are possible", field, word, yes, no)
}

// AUTH_CREATE_USER (3001), AUTH_UPDATE_USER (3002)
func putUser(ctx context.Context, r *request, users *access.Service) *protocol.Command {
	var body protocol.UserInfo
	if protocol.ParseJSON(r.Body, &body) != nil { // its error could quote the password
		return r.fail(&protocol.FieldError{Field: "body", Why: "is not a user in JSON"})
	}
	change := access.AccountChange{Name: r.Ext.Text("username"), Create: r.Code == protocol.ReqAuthCreateUser, Secret: body.Password}
	if strings.TrimSpace(change.Name) == "" {
		return r.fail(errNoUsername)
	}
	var errs [2]error
	change.Administrator, errs[0] = either("userType", body.UserType, "Super", "Normal")
	change.Disabled, errs[1] = either("userStatus", body.UserStatus, "disable", "enable")
	if err := cmp.Or(errs[:]...); err != nil {
		return r.changedAccess(err)
	}
	switch err := users.PutAccount(ctx, r.caller, change); {
	case err == nil, change.Create && refusal.Of(err).Reason == refusal.Conflict && r.repeatsCreation(users, change):
		return r.ok()
	case refusal.Of(err).Reason == refusal.NoPermission: // the caller may change services, but not this user
		return r.Reply(protocol.RespSystemError, err.Error())
	default:
		return r.changedAccess(err)
	}
}

// repeatsCreation reports whether a user exists just as it is to be created in a cluster of several shards, at each of which tools create it.
func (r *request) repeatsCreation(users *access.Service, change access.AccountChange) bool {
	u, _ := users.Lookup(change.Name)
	_, key := r.b.KeyWith(change.Name, change.Secret)
	return len(r.b.Registry.Shards()) > 1 && key != "" && u.IsAdministrator() == (change.Administrator != nil && *change.Administrator)
}

// AUTH_DELETE_USER (3003)
func deleteUser(ctx context.Context, r *request, users *access.Service) *protocol.Command {
	name := r.Ext.Text("username")
	if strings.TrimSpace(name) == "" {
		return r.fail(errNoUsername)
	}
	return r.changedAccess(unlessMissing(users.RemoveUser(ctx, r.caller, name)))
}

// AUTH_GET_USER (3004), AUTH_LIST_USER (3005): without passwords; no body if there is no such user
func listUsers(_ context.Context, r *request, users *access.Service) *protocol.Command {
	name, one := strings.ToLower(strings.TrimSpace(r.Ext.Text("username"))), r.Code == protocol.ReqAuthGetUser
	if one && name == "" {
		return r.fail(errNoUsername)
	}
	all, err := users.Users(r.caller)
	if err != nil {
		return r.fail(err)
	}
	filter := strings.ToLower(r.Ext.Text("filter"))
	var list []protocol.UserInfo
	for _, u := range slices.DeleteFunc(all, func(u access.User) bool { return one && u.Name != name || !strings.Contains(u.Name, filter) }) {
		info := protocol.UserInfo{Username: u.Name, UserType: "Normal", UserStatus: "enable"}
		if u.IsAdministrator() {
			info.UserType = "Super"
		}
		if u.Disabled {
			info.UserStatus = "disable"
		}
		list = append(list, info)
	}
	return answerList(r, list, one)
}

// answerList answers with a list, with its only item, or without a body if it is empty.
func answerList[T any](r *request, list []T, one bool) *protocol.Command {
	switch {
	case len(list) == 0:
		return r.ok()
	case one:
		return r.json(protocol.AppendJSON(nil, &list[0]))
	}
	return r.json(protocol.AppendJSON(nil, list))
}
