package doctest

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "write the tested clients into docs/reference/versions.md")

// A pin finds versions in a file with which tests install a client. The pattern has VERSION in their place.
type pin struct{ file, pattern string }

func maven(dir, artifact string) pin {
	return pin{dir + "/pom.xml", "<artifactId>" + artifact + `</artifactId>\s*<version>VERSION<`}
}

func property(dir, name string) pin { return pin{dir + "/pom.xml", "<" + name + ">VERSION<"} }

var testedClients = []struct {
	protocol, name string
	pins           []pin
}{
	{"RocketMQ, classic", "Java `rocketmq-client`", []pin{property("test/interop/java4", "rocketmq.version"), property("test/interop/java5", "rocketmq.version")}},
	{"", "`mqadmin`", []pin{property("test/interop/java5", "rocketmq.version")}},
	{"", "`rocketmq-spring-boot-starter`", []pin{maven("test/java/spring", "rocketmq-spring-boot-starter")}},
	{"", "Spring Cloud Stream's binder", []pin{{"test/java/run", "-Dbinder.version=VERSION"}, property("test/java/stacks", "binder.version")}},
	{"", "Go `rocketmq-client-go`", []pin{{"test/interop/go/go.mod", "rocketmq-client-go/v2 vVERSION"}}},
	{"", "Python `rocketmq`", []pin{{"test/interop/access/requirements.txt", "rocketmq==VERSION"}}},
	{"RocketMQ, gRPC", "Java `rocketmq-client-java`", []pin{{"test/java/run", "-Dgrpc.version=VERSION"}, maven("test/interop/grpc/java", "rocketmq-client-java")}},
	{"", "Go `rocketmq-clients`", []pin{{"test/interop/grpc/go/go.mod", "golang/v5 vVERSION"}}},
	{"", "`rocketmq-python-client`", []pin{{"test/interop/grpc/python/requirements.txt", "rocketmq-python-client==VERSION"}}},
	{"", "`rocketmq-client-nodejs`", []pin{{"test/interop/grpc/node/package.json", `"rocketmq-client-nodejs": "VERSION`}}},
	{"", "Rust `rocketmq`", []pin{{"test/interop/grpc/rust/Cargo.toml", `rocketmq = "=VERSION`}}},
	{"Kafka", "Java `kafka-clients`", []pin{{"test/kafka/run", "kafka-clients}?:VERSION"}}},
	{"", "Spring Kafka", []pin{{"test/kafka/run", "spring-kafka:VERSION"}}},
	{"", "franz-go", []pin{{"test/go.mod", "twmb/franz-go vVERSION"}}},
	{"", "sarama", []pin{{"test/go.mod", "IBM/sarama vVERSION"}}},
	{"", "confluent-kafka, with librdkafka", []pin{{"test/kafka/run", "confluent-kafka==VERSION"}}},
	{"", "kafka-python", []pin{{"test/kafka/run", "kafka-python==VERSION"}}},
	{"", "KafkaJS", []pin{{"test/kafka/run", "kafkajs@VERSION"}}},
	{"", "Kafka Streams and Connect", []pin{property("test/streaming", "kafka.version")}},
	{"", "MirrorMaker", []pin{{"test/kafka/run", "connect-{mirror,runtime}:VERSION"}}},
	{"", "Debezium", []pin{maven("test/streaming/connect", "debezium-connector-postgres")}},
	{"", "Flink", []pin{maven("test/streaming/flink", "flink-clients")}},
	{"", "Spark", []pin{maven("test/streaming/spark", "spark-sql_2.13")}},
	{"AMQP", "Spring AMQP, of Spring Boot", []pin{maven("test/rabbitmq/spring", "spring-boot-starter-parent")}},
	{"", "RabbitMQ's JMS client", []pin{maven("test/rabbitmq/spring", "rabbitmq-jms")}},
	{"", "Celery", []pin{{"test/rabbitmq/python/requirements.txt", "celery==VERSION"}}},
	{"", "amqplib", []pin{{"test/rabbitmq/node/package.json", `"amqplib": "VERSION`}}},
	{"STOMP", "The relay of Spring Boot", []pin{maven("test/rabbitmq/spring", "spring-boot-starter-parent")}},
	{"", "stomp.js", []pin{{"test/rabbitmq/node/package.json", `"@stomp/stompjs": "VERSION`}}},
	{"MetaQ's Java libraries", "Spring Boot", []pin{{"test/java/run", "-Dboot.version=VERSION"}, property("test/java/spring", "boot.version")}},
	{"", "Java", []pin{{"test/java/run", "openjdk=VERSION"}, {".ci/run", "a JDK VERSION"}}},
}

func TestThePageOfVersionsListsTheTestedClients(t *testing.T) {
	var table strings.Builder
	table.WriteString("| Protocol | Client | Versions |\n| --- | --- | --- |\n")
	for _, c := range testedClients {
		var versions []string
		for _, p := range c.pins {
			found := regexp.MustCompile(strings.Replace(p.pattern, "VERSION", `(\d[\w.-]*)`, 1)).FindAllStringSubmatch(read(t, p.file), -1)
			require.NotEmpty(t, found, "%s has no version of %s", p.file, c.name)
			var inFile []string
			for _, m := range found {
				inFile = append(inFile, m[1])
			}
			versions = append(versions, slices.Compact(slices.Sorted(slices.Values(inFile)))...)
		}
		fmt.Fprintf(&table, "| %s | %s | %s |\n", c.protocol, c.name, strings.Join(versions, ", "))
	}
	Generated(t, "docs/reference/versions.md", "clients", table.String(), *update)
}

// A reader cannot tell which version a commit is.
func TestOnlyTheChangelogNamesEarlierBuilds(t *testing.T) {
	earlier := regexp.MustCompile(`34f9de6|e55e5b8|52fa6c68|29aaa797|42bd52d9|(previous|last) release`)
	for _, page := range Pages(t) {
		if strings.HasPrefix(page.Path, "docs/") || strings.HasPrefix(page.Path, "README") {
			require.Empty(t, earlier.FindAllString(page.Text, -1), page.Path)
		}
	}
}

func TestAllPartsHaveTheSameVersion(t *testing.T) {
	version := regexp.QuoteMeta(strings.TrimSpace(read(t, "VERSION")))
	for file, pattern := range map[string]string{
		"deploy/helm/metaq/Chart.yaml":    `(?s)\nversion: VERSION\n.*appVersion: "?VERSION"?\n`,
		"deploy/compose/one-node.yaml":    `metaq:VERSION}`,
		"deploy/compose/three-nodes.yaml": `metaq:VERSION}`,
		"sdk/java/pom.xml":                `metaq-parent</artifactId>\s*<version>VERSION<`,
		"docs/guides/java.md":             `<version>VERSION<`,
		"docs/reference/versions.md":      `This is MetaQ VERSION\.`,
	} {
		require.Regexp(t, strings.ReplaceAll(pattern, "VERSION", version), read(t, file), file)
	}
}
