package kafka

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/scram"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

// scramNumbers are the numbers by which requests name the mechanisms.
var scramNumbers = map[string]int8{"SCRAM-SHA-256": 1, "SCRAM-SHA-512": 2}

var (
	errRepeatedUser = refuse(code.DuplicateResource, "the request names the user more than once")
	errNoSCRAMKey   = refuse(code.ResourceNotFound, "there is no such user with a key for SCRAM")
)

// describeSCRAMUsers shows the users whose keys work with SCRAM.
func (c *call) describeSCRAMUsers(in *kmsg.DescribeUserSCRAMCredentialsRequest, out *kmsg.DescribeUserSCRAMCredentialsResponse) {
	users, err := c.server.opts.Access.SCRAMMechanisms(c.caller)
	if err != nil {
		c.refuseAll(in, out, err)
		return
	}
	mentions := map[string]int{}
	for _, user := range in.Users {
		mentions[user.Name]++
	}
	if len(in.Users) == 0 {
		for name := range users {
			mentions[name] = 1
		}
	}
	if err := c.reserve(len(mentions)); err != nil {
		out.ErrorCode, out.ErrorMessage = c.explain(ofCluster, err)
		return
	}
	for _, name := range slices.Sorted(maps.Keys(mentions)) {
		answer, mechanisms := extend(&out.Results), users[strings.ToLower(name)]
		answer.User = name
		switch {
		case mentions[name] > 1:
			answer.ErrorCode, answer.ErrorMessage = c.explain(ofCluster, errRepeatedUser)
		case mechanisms == nil:
			answer.ErrorCode, answer.ErrorMessage = c.explain(ofCluster, errNoSCRAMKey)
		default:
			for _, mechanism := range mechanisms {
				info := extend(&answer.CredentialInfos)
				info.Mechanism, info.Iterations = scramNumbers[mechanism], scram.Iterations
			}
		}
	}
}

// The types of entities that have quotas in Kafka.
const userEntity, clientEntity, addressEntity = "user", "client-id", "ip"

// describeQuotas shows the users' limits of bytes. Kafka has no quota of messages.
func (c *call) describeQuotas(in *kmsg.DescribeClientQuotasRequest, out *kmsg.DescribeClientQuotasResponse) {
	err := c.server.catalog.Admit(c.caller, admission.View, admission.Cluster.Any())
	if err == nil {
		err = checkQuotaFilter(in.Components)
	}
	if err != nil {
		out.ErrorCode, out.ErrorMessage = c.explain(ofCluster, err)
		return
	}
	out.Entries = []kmsg.DescribeClientQuotasResponseEntry{} // null would stand for an error
	for name, limit := range c.server.opts.Access.Limits() {
		if limit.Bytes == 0 || !selectsUser(in, name) {
			continue
		}
		entry := extend(&out.Entries)
		entry.Entity = []kmsg.DescribeClientQuotasResponseEntryEntity{{Type: userEntity, Name: &name}}
		for _, key := range []string{"consumer_byte_rate", "producer_byte_rate"} {
			entry.Values = append(entry.Values, kmsg.DescribeClientQuotasResponseEntryValue{Key: key, Value: float64(limit.Bytes)})
		}
	}
}

func checkQuotaFilter(components []kmsg.DescribeClientQuotasRequestComponent) error {
	seen := map[string]bool{}
	for _, part := range components {
		switch kind := part.EntityType; {
		case kind == "" || seen[kind]:
			return refuse(code.InvalidRequest, "a type of entity is empty or repeated in the filter")
		case kind != userEntity && kind != clientEntity && kind != addressEntity:
			return refuse(code.UnsupportedVersion, "there is no type of entity %.40q", kind)
		case part.MatchType < kmsg.QuotasMatchTypeExact || part.MatchType > kmsg.QuotasMatchTypeAny:
			return refuse(code.InvalidRequest, "there is no type %d of matches", part.MatchType)
		case (part.MatchType == kmsg.QuotasMatchTypeExact) != (part.Match != nil):
			return refuse(code.InvalidRequest, "an exact match needs a name, and any other match must not have one")
		}
		seen[part.EntityType] = true
	}
	if seen[addressEntity] && len(seen) > 1 {
		return refuse(code.InvalidRequest, "a filter cannot combine ip with another type of entity")
	}
	return nil
}

// selectsUser reports whether a valid filter selects the entity that consists only of a user.
func selectsUser(filter *kmsg.DescribeClientQuotasRequest, name string) bool {
	if len(filter.Components) != 1 {
		return len(filter.Components) == 0 && !filter.Strict
	}
	part := filter.Components[0]
	named := part.Match != nil && strings.EqualFold(*part.Match, name)
	return part.EntityType == userEntity && (named || part.MatchType == kmsg.QuotasMatchTypeAny)
}
