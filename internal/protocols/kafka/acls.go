package kafka

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/base/names"
	"github.com/metaqio/metaq/internal/broker/admission"
	"github.com/metaqio/metaq/internal/broker/support/config"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
)

const (
	aclWildcard = "*"
	aclCluster  = "kafka-cluster" // the name of every cluster in ACLs
)

var errNoAuthorizer = refuse(code.SecurityDisabled,
	"MetaQ checks no rules while require-authentication is false: see `metaq access enable`")

// aclOperations has the operations for the actions of rules. An action that means nothing for a type of resource has none.
var aclOperations = map[kmsg.ACLResourceType]map[string][]kmsg.ACLOperation{
	kmsg.ACLResourceTypeTopic: {
		"All": {kmsg.ACLOperationAll}, "Pub": {kmsg.ACLOperationWrite}, "Sub": {kmsg.ACLOperationRead},
		"Create": {kmsg.ACLOperationCreate}, "Delete": {kmsg.ACLOperationDelete}, "Update": alterOperations, "Get": describeOperations,
	},
	kmsg.ACLResourceTypeGroup: {
		"All": {kmsg.ACLOperationAll}, "Sub": {kmsg.ACLOperationRead}, "Delete": {kmsg.ACLOperationDelete},
		"Update": {kmsg.ACLOperationAlterConfigs}, "Get": describeOperations,
	},
	kmsg.ACLResourceTypeTransactionalId: {"All": {kmsg.ACLOperationAll}, "Pub": {kmsg.ACLOperationWrite}, "Get": {kmsg.ACLOperationDescribe}},
	kmsg.ACLResourceTypeCluster:         {"All": {kmsg.ACLOperationAll}, "Update": alterOperations, "Get": describeOperations},
}

var (
	alterOperations    = []kmsg.ACLOperation{kmsg.ACLOperationAlter, kmsg.ACLOperationAlterConfigs}
	describeOperations = []kmsg.ACLOperation{kmsg.ACLOperationDescribe, kmsg.ACLOperationDescribeConfigs}
)

// aclResource is the resource pattern of an ACL.
type aclResource struct {
	kind    kmsg.ACLResourceType
	name    string
	pattern kmsg.ACLResourcePatternType
}

func (c *call) checksRules() bool {
	return c.server.catalog.Config().Authentication != config.AuthenticationOff
}

func (c *call) changeACLs(in kmsg.Request, out kmsg.Response) {
	if c.checksRules() {
		c.refuseAll(in, out, errChangeRules)
	} else {
		c.refuseAll(in, out, errNoAuthorizer)
	}
}

// describeACLs shows the rules of all users.
func (c *call) describeACLs(in *kmsg.DescribeACLsRequest, out *kmsg.DescribeACLsResponse) {
	var err error
	out.Resources, err = c.findACLs(in)
	out.ErrorCode, out.ErrorMessage = c.explain(ofCluster, err)
}

func (c *call) findACLs(filter *kmsg.DescribeACLsRequest) (found []kmsg.DescribeACLsResponseResource, _ error) {
	if !c.checksRules() {
		return nil, errNoAuthorizer
	}
	users, err := c.server.opts.Access.Rules(c.caller, "")
	if err != nil {
		return nil, err
	}
	type binding struct {
		aclResource
		acl
	}
	index, seen := map[aclResource]int{}, map[binding]bool{} // several rules can give the same ACL
	for _, user := range users {
		for _, rule := range user.Rules {
			for _, r := range aclResources(rule, c.server.catalog.Config().Cluster) {
				if !r.matches(filter) {
					continue
				}
				acls := slices.DeleteFunc(aclsOf(user.User, rule, r.kind), func(a acl) bool { return !a.matches(filter) })
				if err := c.reserve(len(acls)); err != nil {
					return nil, err
				}
				for _, a := range acls {
					if seen[binding{r, a}] {
						continue
					}
					seen[binding{r, a}] = true
					if _, ok := index[r]; !ok {
						index[r] = len(found)
						found = append(found, kmsg.DescribeACLsResponseResource{ResourceType: r.kind, ResourceName: r.name, ResourcePatternType: r.pattern})
					}
					shown := extend(&found[index[r]].ACLs)
					shown.Principal, shown.Host, shown.Operation, shown.PermissionType = a.principal, a.host, a.operation, a.permission
				}
			}
		}
	}
	return found, nil
}

// aclResources returns what a rule covers. Kafka has no namespaces.
func aclResources(rule admission.Rule, cluster string) []aclResource {
	const literal = kmsg.ACLResourcePatternTypeLiteral
	kind, name, _ := strings.Cut(rule.StoredResource(), ":")
	pattern, thisCluster := literal, aclResource{kmsg.ACLResourceTypeCluster, aclCluster, literal}
	prefix, prefixed := strings.CutSuffix(name, "*")
	if prefixed && prefix != "" {
		name, pattern = prefix, kmsg.ACLResourcePatternTypePrefixed
	}
	switch {
	case rule.Dormant():
	case kind == "*":
		return []aclResource{{kmsg.ACLResourceTypeTopic, aclWildcard, literal}, {kmsg.ACLResourceTypeGroup, aclWildcard, literal}, thisCluster}
	case kind == "Topic":
		return []aclResource{{kmsg.ACLResourceTypeTopic, names.ShownTopic(name), pattern}}
	case kind == "Group":
		return []aclResource{{kmsg.ACLResourceTypeGroup, names.ShownGroup(name), pattern}}
	case kind == "TransactionalId":
		return []aclResource{{kmsg.ACLResourceTypeTransactionalId, name, pattern}}
	case kind == "Cluster" && (name == cluster || prefixed && strings.HasPrefix(cluster, prefix)):
		return []aclResource{thisCluster}
	}
	return nil
}

func (r aclResource) matches(filter *kmsg.DescribeACLsRequest) bool {
	pattern, name := filter.ResourcePatternType, filter.ResourceName
	switch {
	case filter.ResourceType != kmsg.ACLResourceTypeAny && filter.ResourceType != r.kind:
		return false
	case pattern != kmsg.ACLResourcePatternTypeMatch:
		return (pattern == kmsg.ACLResourcePatternTypeAny || pattern == r.pattern) && (name == nil || *name == r.name)
	case name == nil:
		return true
	case r.pattern == kmsg.ACLResourcePatternTypePrefixed:
		return strings.HasPrefix(*name, r.name)
	}
	return *name == r.name || r.name == aclWildcard
}

// acl is an ACL without its resource.
type acl struct {
	principal, host string
	operation       kmsg.ACLOperation
	permission      kmsg.ACLPermissionType
}

func aclsOf(user string, rule admission.Rule, kind kmsg.ACLResourceType) (list []acl) {
	principal, hosts, permission := "User:"+user, rule.Sources, kmsg.ACLPermissionTypeDeny
	if len(hosts) == 0 {
		hosts = []string{aclWildcard}
	}
	if rule.Decision == admission.Allow {
		permission = kmsg.ACLPermissionTypeAllow
	}
	for _, action := range rule.Actions {
		for _, operation := range aclOperations[kind][action] {
			for _, host := range hosts {
				list = append(list, acl{principal, host, operation, permission})
			}
		}
	}
	return list
}

func (a acl) matches(filter *kmsg.DescribeACLsRequest) bool {
	return (filter.Principal == nil || *filter.Principal == a.principal) && (filter.Host == nil || *filter.Host == a.host) &&
		(filter.Operation == kmsg.ACLOperationAny || filter.Operation == a.operation) &&
		(filter.PermissionType == kmsg.ACLPermissionTypeAny || filter.PermissionType == a.permission)
}
