"""Reads and writes the lines that driver_test.go describes. A subclass of Call does them with a client."""

import os
import sys
import threading
import traceback
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

output = threading.Lock()


def to_hex(data: bytes | None) -> str:
    return "-" if data is None else data.hex()


def to_bytes(text: str) -> bytes | None:
    return None if text == "-" else bytes.fromhex(text)


@dataclass
class Record:
    partition: int
    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: list[tuple[str, Any]]

    @classmethod
    def parse(cls, text: str) -> "Record":
        partition, offset, timestamp, key, value, *pairs = text.split(",")
        headers = [(name, to_bytes(data)) for name, data in (pair.split(":") for pair in pairs)]
        return cls(int(partition), int(offset), int(timestamp), to_bytes(key), to_bytes(value), headers)

    def __str__(self) -> str:
        headers = [f"{name}:{to_hex(data)}" for name, data in self.headers]
        return ",".join(map(str, [self.partition, self.offset, self.timestamp, to_hex(self.key), to_hex(self.value), *headers]))


@dataclass
class Call:
    """A line of the input. Each verb is a method of a subclass."""

    id: str
    settings: dict[str, Any]
    topic: str
    args: list[str]
    stop: threading.Event = field(default_factory=threading.Event)

    def say(self, kind: str, text: object) -> None:
        with output:
            print(self.id, kind, text, sep="\t", flush=True)

    def report(self, kind: str, partitions: Iterable[Any]) -> None:
        for p in partitions:
            self.say(kind, p.partition)

    def run(self, verb: str) -> None:
        try:
            self.say("ok", getattr(self, verb)())
        except Exception as error:  # noqa: BLE001 - the test judges it
            traceback.print_exc()
            self.say("error", repr(error))

    @classmethod
    def serve(cls) -> None:
        calls: dict[str, Call] = {}
        for line in sys.stdin:
            number, verb, text, topic, *args = line.rstrip("\n").split("\t")
            if verb == "stop":
                calls[number].stop.set()
                continue
            settings = dict(setting.split("=", 1) for setting in text.split("&") if setting)
            calls[number] = cls(number, {"bootstrap.servers": sys.argv[1], **settings}, topic, args)
            threading.Thread(target=calls[number].run, args=[verb]).start()
        os._exit(0)
