package rabbitfile

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dlclark/regexp2/v2"

	"github.com/metaqio/metaq/internal/protocols/amqp/mapping"
	"github.com/metaqio/metaq/internal/usecases/queues"
)

// What a policy can apply to: an exchange, or a queue of a type.
const (
	anExchange = "exchange"
	classic    = "classic"
	quorum     = "quorum"
)

const alternateKey = "alternate-exchange"

// targets says what each value of apply-to stands for.
var targets = map[string][]string{
	"all": {anExchange, classic, quorum}, "exchanges": {anExchange}, "queues": {classic, quorum}, "classic_queues": {classic}, "quorum_queues": {quorum}, "streams": {},
}

// foreignKeys are the keys because of which RabbitMQ does not apply a policy to a type of queue at all.
var foreignKeys = map[string][]string{
	classic: {
		"max-age", "stream-max-segment-size-bytes", "initial-cluster-size", "delivery-limit", "dead-letter-strategy", "max-in-memory-length",
		"max-in-memory-bytes", "target-group-size",
	},
	quorum: {
		"max-age", "stream-max-segment-size-bytes", "initial-cluster-size", "max-priority", "queue-mode", "queue-master-locator", "ha-mode", "ha-params",
		"ha-sync-mode", "ha-promote-on-shutdown", "ha-promote-on-failure",
	},
}

// matchTime bounds the backtracking of a pattern in one name.
const matchTime = 2 * time.Second

// rule is a policy or an operator policy, with what has become of it.
type rule struct {
	policy
	kind    string
	pattern *regexp2.Regexp // package regexp has no lookahead, as in the usual ^(?!amq\.)
	applied int
	notes   map[string]bool
}

// rules has the policies of one kind by virtual host, in the order in which they are tried.
type rules map[string][]*rule

func (all rules) add(kind string, p policy) (_ *rule, err error) {
	r := &rule{policy: p, kind: kind, notes: map[string]bool{}}
	switch r.ApplyTo = cmp.Or(r.ApplyTo, "all"); {
	case p.Pattern == nil || p.Definition == nil:
		err = errors.New("it needs a pattern and a definition")
	case targets[r.ApplyTo] == nil:
		err = fmt.Errorf("apply-to is %.60q; possible are %s", r.ApplyTo, strings.Join(slices.Sorted(maps.Keys(targets)), ", "))
	default:
		r.pattern, err = regexp2.Compile(*p.Pattern, regexp2.RE2)
	}
	if err != nil {
		return nil, r.explain(err)
	}
	r.pattern.MatchTimeout = matchTime
	list := all[p.Host]
	at, _ := slices.BinarySearchFunc(list, r, func(a, b *rule) int {
		return cmp.Or(cmp.Compare(b.Priority, a.Priority), strings.Compare(a.Name, b.Name))
	})
	all[p.Host] = slices.Insert(list, at, r)
	return r, nil
}

func (r *rule) explain(err error) error {
	return fmt.Errorf("%s %.600s: %w", r.kind, queues.Title(r.Host, r.Name), err)
}

// find returns the definition of the one policy that applies to an exchange or a queue, or nil.
func (all rules) find(host, name, target string) (object, error) {
	var found *rule
	for _, r := range all[host] {
		if found != nil && r.Priority < found.Priority {
			break
		}
		if !slices.Contains(targets[r.ApplyTo], target) {
			continue
		}
		foreign := slices.IndexFunc(foreignKeys[target], func(key string) bool { return r.Definition[key] != nil })
		switch matches, err := r.pattern.MatchString(name); {
		case err != nil:
			return nil, r.explain(err)
		case !matches:
		case foreign >= 0:
			r.notes[fmt.Sprintf("as in RabbitMQ, its key %s keeps it from %s queues", foreignKeys[target][foreign], target)] = true
		case found != nil: // RabbitMQ does not say which it takes
			r.notes[fmt.Sprintf("where %s matches too, that applies: it has the same priority, and the earlier name", found.Name)] = true
		default:
			found = r
		}
	}
	if found == nil {
		return nil, nil
	}
	found.applied++
	return found.Definition, nil
}

// policies has both kinds.
type policies struct {
	users, operators rules
	inOrder          []*rule // of the file
}

func (c *converter) readPolicies() error {
	ps := &c.policies
	ps.users, ps.operators = rules{}, rules{}
	for _, p := range c.file.Policies {
		p.Host = c.hostOf(p.hosted)
		r, err := ps.users.add("policy", p)
		if err != nil {
			return err
		}
		ps.inOrder = append(ps.inOrder, r)
	}
	for _, parameter := range c.file.Parameters {
		if parameter.Component != operatorPolicy {
			continue
		}
		var p policy
		if err := json.Unmarshal(parameter.Value, &p); err != nil {
			return fmt.Errorf("the value of operator policy %.255s is no policy", parameter.Name)
		}
		p.Name, p.Host = parameter.Name, c.hostOf(parameter.hosted)
		r, err := ps.operators.add("operator-policy", p)
		if err != nil {
			return err
		}
		ps.inOrder = append(ps.inOrder, r)
	}
	return nil
}

// ofQueue returns the keys that a queue gets from its policy and its operator policy.
func (ps *policies) ofQueue(host, name, kind string) (queues.Values, error) {
	merged := queues.Values{}
	for _, all := range []rules{ps.operators, ps.users} { // the operator has precedence
		definition, err := all.find(host, name, kind)
		if err != nil {
			return nil, err
		}
		for key, value := range definition.withIntegers() {
			if mapping.IsPolicyKey(key) {
				merged[key] = mapping.Combine(key, merged[key], value)
			}
		}
	}
	return merged, nil
}

// report says what is lost of a policy.
func (r *rule) report() []string {
	lines := []string{fmt.Sprintf("it is resolved into %d of the file's queues and exchanges, and does not apply to later ones", r.applied)}
	if r.applied == 0 {
		lines[0] = "it applies to nothing that is imported, nor to later queues and exchanges"
	}
	lost := slices.DeleteFunc(slices.Sorted(maps.Keys(r.Definition)), func(key string) bool { return key == alternateKey || mapping.IsPolicyKey(key) })
	if len(lost) > 0 {
		lines = append(lines, "these keys have no counterpart: "+strings.Join(lost, ", "))
	}
	return append(lines, slices.Sorted(maps.Keys(r.notes))...)
}
