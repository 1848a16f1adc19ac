"""Does with librdkafka what the lines of its input ask for. driver_test.go describes them."""

import sys
from dataclasses import dataclass
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic
from driver import Call, Record


@dataclass
class ConfluentCall(Call):
    failure: KafkaError | None = None

    def __post_init__(self) -> None:
        self.settings["error_cb"] = self.on_error

    def on_error(self, error: KafkaError) -> None:
        """Ends the call on errors that librdkafka only reports, and that no retry mends."""
        print(error, file=sys.stderr)
        if error.fatal() or error.code() == KafkaError._AUTHENTICATION:
            self.failure = error

    def running(self) -> bool:
        if self.failure is not None:
            raise KafkaException(self.failure)
        return not self.stop.is_set()

    def create(self) -> None:
        admin = AdminClient(self.settings)
        admin.create_topics([NewTopic(self.topic, int(self.args[0]))])[self.topic].result()

    def produce(self) -> None:
        producer = Producer(self.settings)
        errors: list[KafkaError | None] = []
        for r in map(Record.parse, self.args):
            producer.produce(
                self.topic,
                r.value,
                r.key,
                partition=r.partition,
                timestamp=r.timestamp,
                headers=r.headers,
                on_delivery=lambda error, _: errors.append(error),
            )
        while self.running() and producer.flush(0.2):
            pass
        for error in errors:
            if error is not None:
                raise KafkaException(error)

    def transact(self) -> None:
        with Consumer({"bootstrap.servers": self.settings["bootstrap.servers"], "group.id": self.topic}) as consumer:
            group = consumer.consumer_group_metadata()
        producer = Producer(self.settings)
        producer.init_transactions()
        producer.begin_transaction()
        for arg in self.args:
            if arg in ("commit", "abort"):
                producer.flush()
                getattr(producer, arg + "_transaction")()
                producer.begin_transaction()
            elif arg.startswith("offset="):
                producer.send_offsets_to_transaction([TopicPartition(self.topic, 0, int(arg.removeprefix("offset=")))], group)
            else:
                r = Record.parse(arg)
                producer.produce(self.topic, r.value, r.key, partition=r.partition)

    def share(self) -> None:
        with ShareConsumer(self.settings) as consumer:
            consumer.subscribe([self.topic])
            while self.running():
                for m in consumer.poll(0.2):
                    if m.error():
                        raise KafkaException(m.error())

    def consumer(self) -> Consumer:
        # librdkafka wants a group even where it uses none.
        return Consumer(self.settings if "group.id" in self.settings else {**self.settings, "group.id": "unused", "enable.auto.commit": False})

    def time(self) -> int:
        with self.consumer() as consumer:
            return consumer.offsets_for_times([TopicPartition(self.topic, 0, int(self.args[0]))])[0].offset

    def consume(self) -> None:
        with self.consumer() as consumer:
            if "group.id" in self.settings:
                consumer.subscribe([self.topic], on_assign=lambda _, p: self.report("assigned", p), on_revoke=lambda _, p: self.report("revoked", p))
            else:
                consumer.assign([TopicPartition(self.topic, p) for p in range(int(self.args[0]))])
            while self.running():
                m: Any = consumer.poll(0.2)
                if m is None:
                    continue
                if m.error():
                    raise KafkaException(m.error())
                self.say("record", Record(m.partition(), m.offset(), m.timestamp()[1], m.key(), m.value(), m.headers() or []))


if __name__ == "__main__":
    ConfluentCall.serve()
