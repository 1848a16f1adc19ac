"""Does with kafka-python what the lines of its input ask for. driver_test.go describes them."""

import logging
from collections.abc import Iterable
from contextlib import closing
from typing import Any

from driver import Call, Record
from kafka import ConsumerRebalanceListener, KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition  # type: ignore[import-untyped]
from kafka.admin import NewTopic  # type: ignore[import-untyped]
from kafka.conn import BrokerConnection  # type: ignore[import-untyped]
from kafka.coordinator.assignors.range import RangePartitionAssignor  # type: ignore[import-untyped]
from kafka.errors import NodeNotReadyError  # type: ignore[import-untyped]

NAMES = {"sasl.username": "sasl_plain_username", "sasl.password": "sasl_plain_password", "ssl.ca.location": "ssl_cafile"}
VALUES = {"range": [RangePartitionAssignor]}
CHECK_VERSION = BrokerConnection.check_version


def check_version(connection: BrokerConnection, **options: object) -> object:
    """Has the client try another node if one dies while it is asked for its version. Release 2.0.2 then selects on the closed socket."""
    try:
        return CHECK_VERSION(connection, **options)
    except ValueError as error:
        if connection.disconnected():
            raise NodeNotReadyError from error
        raise


class KafkaPythonCall(Call, ConsumerRebalanceListener):  # type: ignore[misc] # the library has no types
    def options(self) -> dict[str, Any]:
        """Returns the settings as kafka-python names them."""
        return {NAMES.get(name, name.replace(".", "_")): int(value) if value.isdigit() else VALUES.get(value, value) for name, value in self.settings.items()}

    def create(self) -> None:
        with closing(KafkaAdminClient(**self.options())) as admin:
            admin.create_topics([NewTopic(self.topic, int(self.args[0]), replication_factor=1)])  # it cannot ask for the default

    def produce(self) -> None:
        with closing(KafkaProducer(**self.options())) as producer:
            results = [producer.send(self.topic, r.value, r.key, r.headers, r.partition, r.timestamp or None) for r in map(Record.parse, self.args)]
            for result in results:
                result.get()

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
    BrokerConnection.check_version = check_version
    KafkaPythonCall.serve()
