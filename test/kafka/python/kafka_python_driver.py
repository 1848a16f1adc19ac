"""Does with kafka-python what the lines of its input ask for. driver_test.go describes them."""

import logging
from collections.abc import Iterable
from contextlib import closing
from importlib.metadata import version
from pkgutil import resolve_name
from typing import Any

from driver import Call, Record
from kafka import ConsumerRebalanceListener, KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition  # type: ignore[import-untyped]
from kafka.admin import NewTopic  # type: ignore[import-untyped]
from kafka.errors import NodeNotReadyError  # type: ignore[import-untyped]
from kafka.structs import OffsetAndMetadata  # type: ignore[import-untyped]

NAMES = {"sasl.username": "sasl_plain_username", "sasl.password": "sasl_plain_password", "ssl.ca.location": "ssl_cafile"}
# An assignor is imported when it is used, because release 2.0 lacks the second.
ASSIGNORS = {"range": "range:RangePartitionAssignor", "cooperative-sticky": "cooperative_sticky:CooperativeStickyAssignor"}


def option(value: str) -> object:
    if value in ASSIGNORS:
        return [resolve_name("kafka.coordinator.assignors." + ASSIGNORS[value])]
    return int(value) if value.isdigit() else value


def mend_version_check() -> None:
    """Has release 2.0 try another node if one dies while it is asked for its version. The client would select on the closed socket."""
    connection_class = resolve_name("kafka.conn:BrokerConnection")
    original = connection_class.check_version

    def check_version(connection: Any, **options: object) -> object:  # noqa: ANN401 - the library has no types
        try:
            return original(connection, **options)
        except ValueError as error:
            if connection.disconnected():
                raise NodeNotReadyError from error
            raise

    connection_class.check_version = check_version


class BootstrapFailure(logging.Handler):
    """Keeps the cause of the last failed bootstrap. Release 3 only logs the cause, and tries again until its timeout."""

    cause = ""

    def emit(self, record: logging.LogRecord) -> None:
        if record.getMessage().startswith("Bootstrap connection"):
            self.cause = record.getMessage()


bootstrap_failure = BootstrapFailure()


class KafkaPythonCall(Call, ConsumerRebalanceListener):  # type: ignore[misc] # the library has no types
    def say(self, kind: str, text: object) -> None:
        if kind == "error" and "Unable to bootstrap" in str(text):
            text = f"{text}: {bootstrap_failure.cause}"
        super().say(kind, text)

    def options(self) -> dict[str, Any]:
        """Returns the settings as kafka-python names them."""
        return {NAMES.get(name, name.replace(".", "_")): option(value) for name, value in self.settings.items()}

    def create(self) -> None:
        with closing(KafkaAdminClient(**self.options())) as admin:
            admin.create_topics([NewTopic(self.topic, int(self.args[0]), replication_factor=1)])  # it cannot ask for the default

    def produce(self) -> None:
        with closing(KafkaProducer(**self.options())) as producer:
            results = [producer.send(self.topic, r.value, r.key, r.headers, r.partition, r.timestamp or None) for r in map(Record.parse, self.args)]
            for result in results:
                result.get()

    def transact(self) -> None:
        with closing(KafkaProducer(**self.options())) as producer:
            producer.init_transactions()
            producer.begin_transaction()
            for arg in self.args:
                if arg in ("commit", "abort"):
                    producer.flush()
                    getattr(producer, arg + "_transaction")()
                    producer.begin_transaction()
                elif arg.startswith("offset="):
                    producer.send_offsets_to_transaction({TopicPartition(self.topic, 0): OffsetAndMetadata(int(arg.removeprefix("offset=")))}, self.topic)
                else:
                    r = Record.parse(arg)
                    producer.send(self.topic, r.value, r.key, partition=r.partition)

    def time(self) -> int:
        partition = TopicPartition(self.topic, 0)
        with closing(KafkaConsumer(**self.options())) as consumer:
            found = consumer.offsets_for_times({partition: int(self.args[0])})[partition]
            return -1 if found is None else int(found.offset)

    def on_partitions_assigned(self, assigned: Iterable[Any]) -> None:
        self.report("assigned", assigned)

    def on_partitions_revoked(self, revoked: Iterable[Any]) -> None:
        self.report("revoked", revoked)

    def consume(self) -> None:
        with closing(KafkaConsumer(**self.options())) as consumer:
            if "group.id" in self.settings:
                consumer.subscribe([self.topic], listener=self)
            else:
                consumer.assign([TopicPartition(self.topic, p) for p in range(int(self.args[0]))])
            while not self.stop.is_set():
                for records in consumer.poll(200).values():
                    for m in records:
                        self.say("record", Record(m.partition, m.offset, m.timestamp, m.key, m.value, m.headers))


if __name__ == "__main__":
    logging.basicConfig(format="%(asctime)s %(threadName)s %(name)s: %(message)s")
    logging.getLogger("kafka").addHandler(bootstrap_failure)
    if version("kafka-python").startswith("2.0."):
        mend_version_check()
    KafkaPythonCall.serve()
