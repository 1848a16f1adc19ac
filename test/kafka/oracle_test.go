//go:build kafka

package kafka_test

import (
	"flag"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

var recordOracle = flag.Bool("record", false, "TestOracle plays the sequences of the short form, and records Kafka's responses")

// oracleProperties give Kafka the settings of the MetaQ that it is compared with, and make its responses independent of time.
var oracleProperties = []string{
	"auto.create.topics.enable=false", "num.partitions=2",
	"log.initial.task.delay.ms=86400000", "log.cleaner.backoff.ms=86400000", // the records have old timestamps, which retention must not see
	"group.initial.rebalance.delay.ms=0", "group.consumer.assignment.interval.ms=0", "group.consumer.assignor.offload.enable=false",
	"controller.quorum.append.linger.ms=0", "group.coordinator.append.linger.ms=0",
}

// TestOracle runs package kafkaoracle against Apache Kafka.
func TestOracle(t *testing.T) {
	longOnly(t)
	form := "-sequences=3000"
	if *recordOracle {
		form = "-record"
	}
	kafka := startKafka(t, oracleProperties...)
	test := exec.CommandContext(t.Context(), "go", "test", "-count=1", "-vet=off", "-v", "-timeout=30m", "../../internal/testing/kafkaoracle",
		"-kafka="+kafka.brokers, form)
	test.Stdout, test.Stderr = os.Stdout, os.Stderr
	require.NoError(t, test.Run())
}
