package kafka_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/metaqio/metaq/client/admin"
	"github.com/metaqio/metaq/internal/protocols/kafka/code"
	"github.com/metaqio/metaq/internal/testing/kafkatest"
	"github.com/metaqio/metaq/internal/usecases/manage"
)

// statement is a commit in a partition of the topic t.
type statement struct {
	partition int32
	offset    int64
	epoch     int32
	metadata  string
}

// state commits from outside a group, and returns the code of the last partition.
func (c conn) state(group string, list ...statement) code.Code {
	t := kmsg.OffsetCommitRequestTopic{Topic: "t"}
	for _, s := range list {
		t.Partitions = append(t.Partitions,
			kmsg.OffsetCommitRequestTopicPartition{Partition: s.partition, Offset: s.offset, LeaderEpoch: s.epoch, Metadata: &s.metadata})
	}
	request := &kmsg.OffsetCommitRequest{Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{t}}
	answer := do[*kmsg.OffsetCommitResponse](c, request)
	return code.Code(answer.Topics[0].Partitions[len(list)-1].ErrorCode)
}

// stated returns all commits of a group, or nil if the coordinator refuses.
func (c conn) stated(group string) (list []statement) {
	request := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}}}
	answer := do[*kmsg.OffsetFetchResponse](c, request)
	for _, t := range answer.Groups[0].Topics {
		for _, p := range t.Partitions {
			list = append(list, statement{p.Partition, p.Offset, p.LeaderEpoch, *p.Metadata})
		}
	}
	return list
}

func (r *rig) awaitStated(group string, want ...statement) {
	r.t.Helper()
	untilEqual(r.t, fmt.Sprint(want), func() string { c, _ := r.leader("t", -1); return fmt.Sprint(c.stated(group)) })
}

func (r *rig) group(name string) (g manage.Group, err error) {
	err = r.api(http.MethodGet, "/groups/"+name, nil, &g)
	return g, err
}

// hasFormat reports whether the data folder of the first node needs a format.
func (r *rig) hasFormat(format int) bool {
	node, err := os.ReadFile(filepath.Join(r.settings[0]["data"], "node"))
	require.NoError(r.t, err)
	return strings.Contains(string(node), fmt.Sprintf(`"format":%d`, format))
}

func TestACommitComesBackAsItWasStated(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	require.NoError(t, r.api(http.MethodPost, "/topics", map[string]any{"name": "t", "queues": 1}, nil)) // one from Kafka needs format 20
	c := r.dial()
	c.send("t", 0, kafkatest.Values("a", "b", "c"))
	require.Zero(t, c.state("g", statement{0, 1, -1, ""}))
	require.False(t, r.hasFormat(19), "a plain commit needs no new format")
	for _, step := range []struct {
		statement
		lag int64
	}{
		{statement{0, 2, -1, "higher"}, 1}, {statement{0, 2, 7, "again"}, 1}, {statement{0, 2, -1, ""}, 1}, {statement{0, 1, -1, "lower"}, 2},
		{statement{0, 10, -1, "beyond"}, 2}, {statement{0, 3, -1, ""}, 0}, {statement{0, -1, -1, ""}, 3}, {statement{0, -2, 0, "oldest"}, 3},
		{statement{0, 1 << 62, -1, ""}, 3}, {statement{0, 2, -1, strings.Repeat("é", 4096)}, 1},
	} {
		require.Zero(t, c.state("g", step.statement))
		require.Equal(t, []statement{step.statement}, c.stated("g"))
		shown, err := r.group("g")
		require.NoError(t, err)
		require.Equal(t, step.lag, shown.Lag, "after %d", step.offset)
	}
	require.True(t, r.hasFormat(19))
	last := statement{0, 1, 4, "the last mention"}
	require.Zero(t, c.state("g", statement{0, 3, -1, "first"}, last))
	require.Equal(t, code.OffsetMetadataTooLarge, c.state("g", statement{0, 3, -1, strings.Repeat("x", 4097)}))

	r.restart(0)
	r.awaitStated("g", last)
	r.nodes[0].Stop()
	require.NoError(t, os.RemoveAll(filepath.Join(r.settings[0]["data"], "broker-a", "views")))
	r.start(0)
	r.servers[0] = r.nodes[0].WaitOpen()
	r.awaitStated("g", last)
}

func TestOtherChangesOfAnOffsetDropItsMetadata(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	c := r.dial().create("t", 1)
	c.send("t", 0, kafkatest.Values("a", "b", "c"))
	require.Zero(t, c.state("g", statement{0, 1, -1, ""}))
	require.Zero(t, c.state("g", statement{0, 9, 2, "note"}))
	require.NoError(t, r.api(http.MethodPost, "/groups/g/reset", manage.Reset{Topic: "t", To: "1"}, nil))
	require.Equal(t, []statement{{0, 1, -1, ""}}, c.stated("g"))

	replacing := statement{0, 2, -1, "it replaces the reset"}
	require.Zero(t, c.state("g", replacing))
	r.restart(0)
	r.awaitStated("g", replacing)
	c = r.dial()

	tool, err := r.rocket().Admin(t.Context())
	require.NoError(t, err)
	require.NoError(t, tool.Commit(t.Context(), "g", admin.Queue{Topic: "t", Broker: "broker-a"}, 3))
	require.Equal(t, []statement{{0, 3, -1, ""}}, c.stated("g"))
}

func TestAfterALossNoCommitIsBeyondTheEnd(t *testing.T) {
	t.Parallel()
	r := newRig(t, 1, nil)
	r.dial().create("t", 1).send("t", 0, kafkatest.Values("a"))
	r.nodes[0].Stop()
	require.NoError(t, os.WriteFile(filepath.Join(r.settings[0]["data"], "broker-a", "async"), nil, 0o600)) // as an unclean stop leaves it
	r.start(0)
	r.servers[0] = r.nodes[0].WaitOpen()
	c := r.dial()
	untilEqual(t, code.None, func() code.Code { return c.state("g", statement{0, 1, -1, "note"}) })
	require.Equal(t, code.OffsetOutOfRange, c.state("g", statement{0, 2, -1, ""}))
}

func TestCommitsOutlastTheirLeadersAndAreDeletedOneByOne(t *testing.T) {
	t.Parallel()
	r := newRig(t, 3, map[string]string{"shards": "3", "durability": "sync"})
	c, _ := r.leader("t", -1)
	c.create("t", 3)
	coordinator := func() conn { c, _ := r.leader("t", -1); return c }
	list := []statement{{0, 0, -1, "a"}, {1, 8, 1, "b"}, {2, -2, -1, "c"}}
	for _, s := range list {
		untilEqual(t, code.None, func() code.Code { return coordinator().state("g", s) })
	}
	_, old := r.leader("t", -1)
	r.nodes[old].Kill(func() {})
	r.servers[old] = nil
	r.awaitStated("g", list...)

	remove := func(partition int32) code.Code {
		answer := do[*kmsg.OffsetDeleteResponse](coordinator(), &kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: partition}, {Partition: 3}}},
		}})
		if answer.ErrorCode != 0 {
			return code.Code(answer.ErrorCode)
		}
		require.EqualValues(t, code.UnknownTopicOrPartition, answer.Topics[0].Partitions[1].ErrorCode)
		return code.Code(answer.Topics[0].Partitions[0].ErrorCode)
	}
	for i, s := range list {
		untilEqual(t, code.None, func() code.Code { return remove(s.partition) })
		r.awaitStated("g", list[i+1:]...)
	}
	shown, err := r.group("g")
	require.NoError(t, err)
	require.Empty(t, shown.Topics)
}

func TestEachVersionOfOffsetRequestsWorks(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial().create("t", 2)
	commit := func(version int16, group string, generation int32) code.Code {
		return code.Code(do[*kmsg.OffsetCommitResponse](c, &kmsg.OffsetCommitRequest{
			Version: version, Group: group, Generation: generation, Topics: []kmsg.OffsetCommitRequestTopic{
				{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: int64(version), Metadata: new("note")}}},
			},
		}).Topics[0].Partitions[0].ErrorCode)
	}
	for version := int16(1); version <= 9; version++ {
		require.Zero(t, commit(version, "g", -1))
		answer := do[*kmsg.OffsetFetchResponse](c, &kmsg.OffsetFetchRequest{
			Version: version, Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0, 1}}},
			Groups: []kmsg.OffsetFetchRequestGroup{
				{Group: "g", MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: []int32{0, 1}}}},
				{Group: "unknown", MemberEpoch: -1}, {Group: strings.Repeat("g", 200), MemberEpoch: -1},
			},
		})
		var got []string
		for _, topic := range answer.Topics {
			for _, p := range topic.Partitions {
				got = append(got, fmt.Sprint(p.Offset, *p.Metadata))
			}
		}
		for i, g := range answer.Groups {
			require.Equal(t, []code.Code{code.None, code.None, code.InvalidGroupID}[i], code.Code(g.ErrorCode))
			for _, topic := range g.Topics {
				for _, p := range topic.Partitions {
					got = append(got, fmt.Sprint(p.Offset, *p.Metadata))
				}
			}
		}
		require.Equal(t, []string{fmt.Sprint(version, "note"), "-1"}, got)
	}
	require.Equal(t, []code.Code{code.IllegalGeneration, code.GroupIDNotFound}, []code.Code{commit(8, "unknown", 1), commit(9, "unknown", 1)})
}
