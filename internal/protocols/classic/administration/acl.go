package administration

import (
	"context"
	"strings"

	"github.com/metaqio/metaq/internal/broker/support/refusal"
	"github.com/metaqio/metaq/internal/transport/protocol"
	"github.com/metaqio/metaq/internal/usecases/access"
)

// The policies of RocketMQ's Auth 2.0, whose entries are rules.

const subjectPrefix = "User:"

// userOfSubject returns the user whom the subject of a request names.
func (r *request) userOfSubject() (string, error) {
	subject := r.Ext.Text("subject")
	kind, user, _ := strings.Cut(subject, ":")
	if !strings.EqualFold(kind+":", subjectPrefix) || strings.TrimSpace(user) == "" {
		return "", refusal.New(refusal.InvalidParameter, "the subject is %.100q, and has to be %sNAME", subject, subjectPrefix)
	}
	return user, nil
}

// AUTH_CREATE_ACL (3006), AUTH_UPDATE_ACL (3007): each entry replaces the one with its policy and resource
func putACL(ctx context.Context, r *request, users *access.Service) *protocol.Command {
	var body protocol.AclInfo
	if err := protocol.ParseJSON(r.Body, &body); err != nil {
		return r.fail(err)
	}
	if len(body.Policies) == 0 {
		return r.fail(&protocol.FieldError{Field: "policies", Why: "are missing in the body"})
	}
	var rules []access.Rule
	for _, p := range body.Policies {
		for _, e := range p.Entries {
			rules = append(rules, access.Rule{Policy: p.PolicyType, Resource: e.Resource, Actions: e.Actions, Sources: e.SourceIps, Decision: e.Decision})
			if e.Decision == "" { // a rule's default would allow
				return r.changedAccess(refusal.New(refusal.InvalidParameter, "the entry for %.300q has no decision: Allow and Deny are possible", e.Resource))
			}
		}
	}
	user, err := r.userOfSubject()
	if err == nil {
		err = users.PutRules(ctx, r.caller, user, rules)
	}
	return r.changedAccess(err)
}

// AUTH_DELETE_ACL (3008): without a resource all entries of the policy, and without that too all of the user
func deleteACL(ctx context.Context, r *request, users *access.Service) *protocol.Command {
	user, err := r.userOfSubject()
	if err == nil {
		err = unlessMissing(users.DeleteRules(ctx, r.caller, user, r.Ext.Text("policyType"), r.Ext.Text("resource")))
	}
	return r.changedAccess(err)
}

// AUTH_GET_ACL (3009), AUTH_LIST_ACL (3010): no body if there is no such entry
func listACLs(_ context.Context, r *request, users *access.Service) *protocol.Command {
	var user string
	var err error
	one := r.Code == protocol.ReqAuthGetAcl
	if one {
		if user, err = r.userOfSubject(); err != nil {
			return r.changedAccess(err)
		}
	}
	all, err := users.Rules(r.caller, user)
	if unlessMissing(err) != nil {
		return r.fail(err)
	}
	subjects, resources := strings.ToLower(r.Ext.Text("subjectFilter")), r.Ext.Text("resourceFilter")
	var list []protocol.AclInfo
	for _, u := range all {
		if info := aclOf(u, resources); len(info.Policies) > 0 && strings.Contains(strings.ToLower(info.Subject), subjects) {
			list = append(list, info)
		}
	}
	return answerList(r, list, one)
}

// aclOf groups the rules whose resource contains a filter by their policy, by which they are sorted.
func aclOf(u access.UserRules, filter string) protocol.AclInfo {
	info := protocol.AclInfo{Subject: subjectPrefix + u.User}
	for _, rule := range u.Rules {
		if !strings.Contains(rule.Resource, filter) {
			continue
		}
		if n := len(info.Policies); n == 0 || info.Policies[n-1].PolicyType != rule.Policy {
			info.Policies = append(info.Policies, protocol.AclPolicy{PolicyType: rule.Policy})
		}
		p := &info.Policies[len(info.Policies)-1]
		p.Entries = append(p.Entries, protocol.AclEntry{Resource: rule.Resource, Actions: rule.Actions, SourceIps: rule.Sources, Decision: rule.Decision})
	}
	return info
}
