"""Does with librdkafka what the lines of its input ask for. driver_test.go describes them."""

import os
import sys
import threading
from dataclasses import dataclass, field
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic

output = threading.Lock()


def to_hex(data: bytes | None) -> str:
    return "-" if data is None else data.hex()


def to_bytes(text: str) -> bytes | None:
    return None if text == "-" else bytes.fromhex(text)


@dataclass
class Call:
    id: str
    settings: dict[str, Any]
    topic: str
    args: list[str]
    stop: threading.Event = field(default_factory=threading.Event)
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

    def say(self, kind: str, text: object) -> None:
        with output:
            print(self.id, kind, text, sep="\t", flush=True)

    def run(self, verb: str) -> None:
        try:
            self.say("ok", getattr(self, verb)())
        except Exception as error:  # noqa: BLE001 - the test judges it
            self.say("error", error)

    def create(self) -> None:
        admin = AdminClient(self.settings)
        admin.create_topics([NewTopic(self.topic, int(self.args[0]))])[self.topic].result()

    def produce(self) -> None:
        producer = Producer(self.settings)
        errors: list[KafkaError | None] = []
        for text in self.args:
            partition, _, timestamp, key, value, *headers = text.split(",")
            producer.produce(
                self.topic,
                to_bytes(value),
                to_bytes(key),
                partition=int(partition),
                timestamp=int(timestamp),
                headers=[(name, to_bytes(data)) for name, data in (h.split(":") for h in headers)],
                on_delivery=lambda error, _: errors.append(error),
            )
        while self.running() and producer.flush(0.2):
            pass
        for error in errors:
            if error is not None:
                raise KafkaException(error)

    def transact(self) -> None:
        Producer(self.settings).init_transactions()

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

    def report(self, kind: str, partitions: list[TopicPartition]) -> None:
        for p in partitions:
            self.say(kind, p.partition)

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
                headers = [f"{name}:{to_hex(data)}" for name, data in m.headers() or []]
                self.say("record", ",".join(map(str, [m.partition(), m.offset(), m.timestamp()[1], to_hex(m.key()), to_hex(m.value()), *headers])))


def main() -> None:
    calls: dict[str, Call] = {}
    for line in sys.stdin:
        number, verb, text, topic, *args = line.rstrip("\n").split("\t")
        if verb == "stop":
            calls[number].stop.set()
            continue
        settings = dict(setting.split("=", 1) for setting in text.split("&") if setting)
        calls[number] = Call(number, {"bootstrap.servers": sys.argv[1], **settings}, topic, args)
        threading.Thread(target=calls[number].run, args=[verb]).start()
    os._exit(0)


if __name__ == "__main__":
    main()
