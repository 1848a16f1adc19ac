package kafka_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestATopicReportsThePolicyAndTheTimesThatItWasGiven(t *testing.T) {
	t.Parallel()
	c := newRig(t, 1, nil).dial()
	const server = "259200000"
	for i, one := range []struct{ create, alter, want string }{
		{"retention.ms 604800000", "", "cleanup.policy delete retention.ms 604800000"},
		{"retention.ms 9223372036854775807 retention.bytes -1", "", "retention.ms 9223372036854775807 retention.bytes -1"},
		{"retention.ms -1 retention.bytes 1000", "", "retention.ms -1 retention.bytes 1000"},
		{"cleanup.policy compact retention.ms 5000", "", "cleanup.policy compact retention.ms 5000"},
		{"cleanup.policy compact,delete", "", "cleanup.policy compact,delete retention.ms " + server},
		{"cleanup.policy delete,compact retention.ms -1", "", "cleanup.policy delete,compact retention.ms -1"},
		{"cleanup.policy compact", "", "min.compaction.lag.ms 900000 max.compaction.lag.ms 9223372036854775807 delete.retention.ms 86400000"},
		{"cleanup.policy compact min.compaction.lag.ms 90000000 delete.retention.ms 100", "", "min.compaction.lag.ms 90000000 delete.retention.ms 100"},
		{"cleanup.policy compact", "min.compaction.lag.ms 0 max.compaction.lag.ms 60000", "min.compaction.lag.ms 0 max.compaction.lag.ms 60000"},
		{"retention.ms 5000", "cleanup.policy compact", "cleanup.policy compact retention.ms 5000"},
		{"retention.ms 5000", "cleanup.policy compact,delete", "cleanup.policy compact,delete retention.ms 5000"},
		{"", "cleanup.policy compact,delete", "cleanup.policy compact,delete retention.ms " + server},
		{"cleanup.policy compact", "cleanup.policy delete", "cleanup.policy delete retention.ms " + server},
		{"cleanup.policy compact", "cleanup.policy delete retention.ms 5000", "cleanup.policy delete retention.ms 5000"},
		{"cleanup.policy compact,delete retention.ms 5000", "cleanup.policy compact", "cleanup.policy compact retention.ms 5000"},
		{"cleanup.policy compact,delete retention.ms 5000", "retention.ms 7000", "cleanup.policy compact,delete retention.ms 7000"},
	} {
		name := fmt.Sprint("t", i)
		c.create(name, 1, strings.Fields(one.create)...)
		if changes := strings.Fields(one.alter); len(changes) > 0 {
			resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}
			for k := 0; k < len(changes); k += 2 {
				resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: changes[k], Value: &changes[k+1]})
			}
			answer := do[*kmsg.IncrementalAlterConfigsResponse](c, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}})
			require.Nil(t, answer.Resources[0].ErrorMessage, one)
		}
		settings := c.settings(name)
		for want := strings.Fields(one.want); len(want) > 0; want = want[2:] {
			require.Equal(t, want[1], settings[want[0]], "%s of %v", want[0], one)
		}
	}
}
