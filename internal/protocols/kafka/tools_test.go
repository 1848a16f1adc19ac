package kafka_test

import (
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/testing/testcluster"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// controllerRequests are those that no broker of Kafka 4.4 takes.
var controllerRequests = []kmsg.Key{4, 5, 6, 7, 52, 53, 54, 56, 58, 59, 62, 63, 67, 70, 73, 82}

// populate gives each list of a request one element, each name the value "x" and each partition the number 7.
func populate(v reflect.Value, name string) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.IsExported() {
				populate(v.Field(i), field.Name)
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() != reflect.Uint8 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			populate(v.Index(0), name)
		}
	case reflect.String:
		v.SetString("x")
	default:
		if v.CanInt() && (strings.HasPrefix(name, "Partition") || name == "Acks") {
			v.SetInt(7)
		}
	}
}

// fieldsNamed returns the values of all fields of a response that have a name.
func fieldsNamed(v reflect.Value, name string) (values []any) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.Name == name && reflect.Indirect(v.Field(i)).IsValid() {
				values = append(values, reflect.Indirect(v.Field(i)).Interface())
			} else if field.IsExported() {
				values = append(values, fieldsNamed(v.Field(i), name)...)
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			values = append(values, fieldsNamed(v.Index(i), name)...)
		}
	default:
	}
	return values
}

func TestEachRequestOfKafkaIsAnsweredInEachVersion(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial()
	offered := map[kmsg.Key]kmsg.ApiVersionsResponseApiKey{}
	for _, api := range do[*kmsg.ApiVersionsResponse](c, &kmsg.ApiVersionsRequest{}).ApiKeys {
		offered[kmsg.Key(api.ApiKey)] = api
	}
	for _, key := range []kmsg.Key{kmsg.OffsetForLeaderEpoch, kmsg.GetTelemetrySubscriptions} {
		require.NotContains(t, offered, key, "clients would use the feature")
	}
	alwaysRefused := map[kmsg.Key]code.Code{
		kmsg.CreateACLs: code.SecurityDisabled, kmsg.DeleteACLs: code.SecurityDisabled, kmsg.DescribeACLs: code.SecurityDisabled,
		kmsg.WriteTxnMarkers: code.UnsupportedVersion,
	}
	for key := kmsg.CreateDelegationToken; key <= kmsg.DescribeDelegationToken; key++ {
		alwaysRefused[key] = code.DelegationTokenAuthDisabled
	}
	for _, key := range []kmsg.Key{
		kmsg.AlterUserSCRAMCredentials, kmsg.AlterClientQuotas, kmsg.AlterReplicaLogDirs, kmsg.UpdateFeatures,
		kmsg.DescribeQuorum, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter, kmsg.UnregisterBroker, kmsg.UnregisterController,
	} {
		alwaysRefused[key] = code.UnsupportedVersion
	}
	for key := range kmsg.Key(kmsg.MaxKey + 1) {
		for version := int16(0); !slices.Contains(controllerRequests, key) && version <= key.Request().MaxVersion(); version++ {
			want, refused := alwaysRefused[key]
			if api, listed := offered[key]; !listed || version < api.MinVersion || version > api.MaxVersion {
				want, refused = code.UnsupportedVersion, true
			}
			if !refused || key == kmsg.ApiVersions { // whose refusal has version 0
				continue
			}
			request, what := key.Request(), fmt.Sprintf("version %d of %s", version, key.Name())
			populate(reflect.ValueOf(request).Elem(), "")
			request.SetVersion(version)
			response := reflect.ValueOf(c.doAsIs(request))
			codes := slices.DeleteFunc(fieldsNamed(response, "ErrorCode"), func(v any) bool { return v == int16(0) }) // not in this version
			require.Equal(t, []any{int16(want)}, slices.Compact(codes), what)
			for _, text := range fieldsNamed(response, "ErrorMessage") {
				require.Contains(t, text, "MetaQ", what)
			}
			for _, partition := range fieldsNamed(response, "Partition") {
				require.EqualValues(t, 7, partition, what)
			}
		}
	}
}

func TestARefusalNamesEachElementOfTheRequest(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial()
	names := func(request kmsg.Request, field string) []any {
		return fieldsNamed(reflect.ValueOf(do[kmsg.Response](c, request)), field)
	}
	dirs := &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{
		{Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "a", Partitions: []int32{1, 2}}}},
		{Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "b", Partitions: []int32{3}}}},
	}}
	require.Equal(t, []any{"a", "b"}, names(dirs, "Topic"))
	require.Equal(t, []any{int32(1), int32(2), int32(3)}, names(dirs, "Partition"))
	require.Equal(t, []any{"a", "b"}, names(&kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions:  []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "a"}},
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: "b"}},
	}, "User"))
	require.Equal(t, []any{"a"}, names(&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{
		{Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new("a")}}},
	}}, "Name"))
	require.Equal(t, []any{"a", "b"}, names(&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"a", "b"}}, "TransactionalID"))
	require.Len(t, names(&kmsg.CreateACLsRequest{Creations: make([]kmsg.CreateACLsRequestCreation, 3)}, "ErrorMessage"), 3)

	listed := do[*kmsg.ListTransactionsResponse](c, &kmsg.ListTransactionsRequest{StateFilters: []string{"Ongoing", "Odd"}})
	require.Equal(t, []string{"Odd"}, listed.UnknownStateFilters)
	require.Zero(t, listed.ErrorCode)
}

// sizes returns what a node shows of its partitions, by "topic partition".
func (c conn) sizes(topics ...kmsg.DescribeLogDirsRequestTopic) map[string]int64 {
	answer, sizes := do[*kmsg.DescribeLogDirsResponse](c, &kmsg.DescribeLogDirsRequest{Topics: topics}), map[string]int64{}
	require.Zero(c.t, answer.ErrorCode)
	require.Zero(c.t, answer.Dirs[0].ErrorCode)
	require.Positive(c.t, answer.Dirs[0].TotalBytes)
	for _, t := range answer.Dirs[0].Topics {
		for _, p := range t.Partitions {
			sizes[fmt.Sprint(t.Topic, " ", p.Partition)] = p.Size
		}
	}
	return sizes
}

func TestEachNodeShowsTheSizesOfItsReplicas(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "2"})
	c, _ := r.leader("a.b", -1)
	c.create("a.b", 3)
	for partition := range 2 {
		untilEqual(t, code.None, func() code.Code {
			leader, _ := r.leader("a.b", partition)
			_, result := leader.produce("a.b", int32(partition), kafkatest.Values(strings.Repeat("x", 10_000*(partition+1))))
			return result
		})
	}
	var shown manage.Topic
	require.NoError(t, r.api(http.MethodGet, "/topics/a.b", nil, &shown))
	r.restart(2) // it then has to read the sizes from its index
	for _, n := range r.nodes {
		c := r.dialAt(n.KafkaAddr())
		untilEqual(t, shown.Bytes, func() int64 { sizes := c.sizes(); return sizes["a.b 0"] + sizes["a.b 1"] })
		sizes := c.sizes()
		require.Len(t, sizes, 3)
		require.InDelta(t, 10_000, sizes["a.b 0"], 500)
		require.Zero(t, sizes["a.b 2"])
		require.Equal(t, map[string]int64{"a.b 1": sizes["a.b 1"]}, c.sizes(
			kmsg.DescribeLogDirsRequestTopic{Topic: "a.b", Partitions: []int32{1, 1, 9}},
			kmsg.DescribeLogDirsRequestTopic{Topic: "none", Partitions: []int32{0}}))
	}

	testcluster.Until(t, func() error { // the leads of a new cluster still move
		c := r.dial()
		for _, p := range c.metadata("a.b").Topics[0].Partitions {
			want := code.UnsupportedVersion
			if len(p.Replicas) > 0 && p.Leader == p.Replicas[0] {
				want = code.ElectionNotNeeded
			}
			if got := c.elect(0, "a.b", p.Partition); got != want {
				return fmt.Errorf("the election of partition %d gets %d, not %d", p.Partition, int16(got), int16(want))
			}
		}
		return nil
	})
}

func (c conn) elect(kind int8, topic string, partition int32) code.Code {
	request := &kmsg.ElectLeadersRequest{ElectionType: kind}
	request.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: []int32{partition}}}
	return code.Code(do[*kmsg.ElectLeadersResponse](c, request).Topics[0].Partitions[0].ErrorCode)
}

func TestAPlacementSucceedsOnlyIfItIsAlreadySo(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t", 1)
	reassign := func(partition int32, replicas []int32) code.Code {
		request := &kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}}},
		}}
		return code.Code(do[*kmsg.AlterPartitionAssignmentsResponse](c, request).Topics[0].Partitions[0].ErrorCode)
	}
	now := c.metadata("t").Topics[0].Partitions[0].Replicas
	require.Equal(t, []code.Code{code.None, code.UnsupportedVersion, code.NoReassignmentInProgress, code.UnknownTopicOrPartition},
		[]code.Code{reassign(0, now), reassign(0, []int32{now[0] ^ 1}), reassign(0, nil), reassign(1, now)})
	require.Equal(t, []code.Code{code.ElectionNotNeeded, code.ElectionNotNeeded, code.InvalidRequest, code.UnknownTopicOrPartition},
		[]code.Code{c.elect(0, "t", 0), c.elect(1, "t", 0), c.elect(2, "t", 0), c.elect(0, "none", 0)})
	require.Empty(t, do[*kmsg.ElectLeadersResponse](c, &kmsg.ElectLeadersRequest{}).Topics[0].Partitions)
	require.Zero(t, do[*kmsg.ListPartitionReassignmentsResponse](c, &kmsg.ListPartitionReassignmentsRequest{}).ErrorCode)
}

// Lag monitors wait for the topic of offsets in silence, or show only the code of a refusal.
func TestTheLogTellsWhyAMonitorCannotWork(t *testing.T) {
	t.Parallel()
	s := newKeyedServer(t)
	c := s.signedIn("root").create("t", 1)
	const noTopic = "asks for an internal topic of Kafka"
	s.asRoot(http.MethodPost, "/topics", map[string]any{"name": "__transaction_state"})
	c.metadata("missing")
	c.metadata("__transaction_state")
	require.NotContains(t, s.logged(), noTopic)
	require.EqualValues(t, code.UnknownTopicOrPartition, c.metadata("__consumer_offsets").Topics[0].ErrorCode)
	require.Regexp(t, noTopic+".*topic=__consumer_offsets", s.logged())

	other := c.metadata("t").Topics[0].Partitions[0].Replicas[0] ^ 1
	do[*kmsg.AlterPartitionAssignmentsResponse](c, &kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: "t", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{other}}}},
	}})
	require.Contains(t, s.logged(), "MetaQ moves whole shards")
}

func anyACL() *kmsg.DescribeACLsRequest {
	return &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
}

func TestRulesKeysAndLimitsAreShownOnlyToThoseWhoMaySeeThem(t *testing.T) {
	t.Parallel()
	type object = map[string]any
	s := newKeyedServer(t)
	rule := func(resource string, actions ...string) object {
		return object{"resource": resource, "actions": actions}
	}
	denial := object{"resource": "Topic:shop.secret", "actions": []string{"All"}, "decision": "Deny", "sources": []string{"192.0.2.0/24"}}
	for name, rules := range map[string][]object{
		"shop": {
			rule("Topic:shop.*", "Pub", "Sub"), rule("Group:my app", "Sub"), rule("Namespace:n", "All"), rule("Cluster:other", "Get"), denial,
		},
		"monitor": {rule("Cluster:*", "Get"), rule("Topic:shop.orders", "Get")},
	} {
		s.asRoot(http.MethodPost, "/services", object{"name": name, "secret": rootSecret, "rules": rules})
	}
	s.asRoot(http.MethodPatch, "/limits/user/shop", object{"bytes": 1000})
	s.asRoot(http.MethodPatch, "/limits/user/monitor", object{"messages": 10})
	root, monitor := s.signedIn("root").create("shop.orders", 1).create("hidden", 1), s.signedIn("monitor")

	acls := func(narrow func(*kmsg.DescribeACLsRequest)) (lines []string) {
		filter := anyACL()
		narrow(filter)
		answer := do[*kmsg.DescribeACLsResponse](monitor, filter)
		require.Zero(t, answer.ErrorCode)
		for _, r := range answer.Resources {
			for _, a := range r.ACLs {
				lines = append(lines, fmt.Sprintln(a.PermissionType, a.Principal, a.Host, a.Operation,
					r.ResourceType, r.ResourcePatternType, r.ResourceName))
			}
		}
		return lines
	}
	write, read := "ALLOW User:shop * WRITE TOPIC PREFIXED shop.\n", "ALLOW User:shop * READ TOPIC PREFIXED shop.\n"
	deny := "DENY User:shop 192.0.2.0/24 ALL TOPIC LITERAL shop.secret\n"
	require.ElementsMatch(t, []string{write, read, deny, "ALLOW User:shop * READ GROUP LITERAL my app\n"},
		acls(func(f *kmsg.DescribeACLsRequest) { f.Principal = new("User:shop") }))
	require.ElementsMatch(t, []string{write, read, deny}, acls(func(f *kmsg.DescribeACLsRequest) {
		f.ResourcePatternType, f.ResourceName = kmsg.ACLResourcePatternTypeMatch, new("shop.secret")
	}))
	require.Equal(t, []string{deny}, acls(func(f *kmsg.DescribeACLsRequest) { f.ResourceName = new("shop.secret") }))
	require.Equal(t, []string{"ALLOW User:monitor * DESCRIBE CLUSTER LITERAL kafka-cluster\n"}, acls(func(f *kmsg.DescribeACLsRequest) {
		f.ResourceType, f.Operation = kmsg.ACLResourceTypeCluster, kmsg.ACLOperationDescribe
	}))
	created := do[*kmsg.CreateACLsResponse](root, &kmsg.CreateACLsRequest{Creations: make([]kmsg.CreateACLsRequestCreation, 1)}).Results[0]
	require.EqualValues(t, code.UnsupportedVersion, created.ErrorCode)
	require.Contains(t, *created.ErrorMessage, "metaq access rule set")

	shown := func(request kmsg.Request, field string) []any {
		return fieldsNamed(reflect.ValueOf(do[kmsg.Response](monitor, request)), field)
	}
	require.Equal(t, []any{"monitor", "root", "shop"}, shown(&kmsg.DescribeUserSCRAMCredentialsRequest{}, "User"))
	some := &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{
		{Name: "nobody"}, {Name: "root"}, {Name: "root"}, {Name: "shop"},
	}}
	require.Equal(t, []any{int16(0), int16(code.ResourceNotFound), int16(code.DuplicateResource), int16(0)}, shown(some, "ErrorCode"))
	require.Equal(t, []any{int8(1), int8(2)}, shown(some, "Mechanism"))

	quotas := func(kind string, match kmsg.QuotasMatchType, name *string) *kmsg.DescribeClientQuotasRequest {
		return &kmsg.DescribeClientQuotasRequest{Components: []kmsg.DescribeClientQuotasRequestComponent{
			{EntityType: kind, MatchType: match, Match: name},
		}}
	}
	require.Equal(t, []any{"shop"}, shown(&kmsg.DescribeClientQuotasRequest{}, "Name"))
	require.Equal(t, []any{1000.0, 1000.0}, shown(quotas("user", kmsg.QuotasMatchTypeExact, new("shop")), "Value"))
	require.Empty(t, shown(quotas("user", kmsg.QuotasMatchTypeDefault, nil), "Name"))
	require.Empty(t, shown(quotas("client-id", kmsg.QuotasMatchTypeAny, nil), "Name"))
	require.Equal(t, []any{int16(code.InvalidRequest)}, shown(quotas("user", kmsg.QuotasMatchTypeExact, nil), "ErrorCode"))

	require.Equal(t, map[string]int64{"shop.orders 0": 0}, monitor.sizes())
	require.Empty(t, monitor.sizes(kmsg.DescribeLogDirsRequestTopic{Topic: "hidden", Partitions: []int32{0}}))
	require.Equal(t, []any{"shop.orders"}, shown(&kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{2}}, "Name"))
	require.Equal(t, code.ClusterAuthorizationFailed, monitor.elect(0, "shop.orders", 0))

	views := []kmsg.Request{
		anyACL(), &kmsg.DescribeUserSCRAMCredentialsRequest{}, &kmsg.DescribeClientQuotasRequest{}, &kmsg.DescribeLogDirsRequest{},
		&kmsg.ElectLeadersRequest{}, &kmsg.AlterPartitionAssignmentsRequest{},
	}
	for c, requests := range map[conn][]kmsg.Request{
		s.signedIn("shop"): views, s.dial(): append(views, &kmsg.ListConfigResourcesRequest{}, &kmsg.ListPartitionReassignmentsRequest{}),
	} {
		for _, request := range requests {
			response := reflect.ValueOf(do[kmsg.Response](c, request)).Elem()
			require.EqualValues(t, code.ClusterAuthorizationFailed, response.FieldByName("ErrorCode").Int(), "%T", request)
			for _, field := range response.Fields() {
				require.True(t, field.Kind() != reflect.Slice || field.Len() == 0, "%T shows something", request)
			}
		}
	}
}
