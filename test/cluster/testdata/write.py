#!/usr/bin/env python3
"""Usage: write.py PROGRAM FORMAT [COMMIT]. Has a program write the folders of a data format, or of a release: see README.md."""

import json
import os
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import time
import urllib.request
import zlib
from collections.abc import Callable
from pathlib import Path

HERE = Path(__file__).resolve().parent
FIRST = HERE / "../../../internal/server/testdata/34f9de6/stopped.tar.zst"
PORT = 21911
KAFKA_PORT = 21912
AMQP_PORT = 21913
SOURCE_HOST = "127.251.9.9"
SOURCE_TIME = 1_700_000_000_000  # ms
EXPORTED_UNTIL = "2026-01-05T10:10:00Z"  # between two messages of pops
FLAGS = ["--nameserver-port=-1", "--vip-port=-1", "--grpc-port=-1", "--http-port=-1", "--set=retention-time=3650d", "--set=segment-bytes=9MiB"]


def lock_queue(host: str) -> None:
    """Locks queue 0 of orders for the client owner of group billing (LOCK_BATCH_MQ)."""
    header = json.dumps({"code": 41, "flag": 0, "language": "JAVA", "opaque": 1, "version": 513}).encode()
    queue = {"brokerName": "broker-a", "topic": "orders", "queueId": 0}
    body = json.dumps({"clientId": "owner", "consumerGroup": "billing", "mqSet": [queue]}).encode()
    with socket.create_connection((host, PORT)) as conn:
        conn.sendall(struct.pack(">II", 4 + len(header) + len(body), len(header)) + header + body)
        assert b"orders" in conn.recv(4096)


def prepare_branches(host: str) -> None:
    """Prepares 1:aa: and 1:bb: on the first shard, each with a message for spread (XA_PREPARE), and rolls 1:cc: back (XA_ROLLBACK)."""
    work = b"\x01" + struct.pack(">I6siiiqII8s", 6, b"spread", 0, 0, 0, SOURCE_TIME, 0, 8, b"prepared")
    for code, xid, body, result in ((30005, "1:aa:", work, 0), (30005, "1:bb:", work, 0), (30007, "1:cc:", b"", 1)):
        header = json.dumps({"code": code, "flag": 0, "language": "JAVA", "opaque": 1, "version": 513, "extFields": {"xid": xid}}).encode()
        with socket.create_connection((host, PORT)) as conn:
            conn.sendall(struct.pack(">II", 4 + len(header) + len(body), len(header)) + header + body)
            assert json.loads(conn.recv(4096)[8:])["code"] == result


def send_batch(host: str) -> None:
    """Sends one batch of three messages to the topic packed (SEND_BATCH_MESSAGE), whose last two are packed."""
    body = b""
    for i in range(3):
        text, properties = f"packed {i}".encode(), f"UNIQ_KEY\x01key-{i}\x02TAGS\x01tag\x02".encode()
        body += struct.pack(">5I", 22 + len(text) + len(properties), 0, 0, i, len(text)) + text + struct.pack(">H", len(properties)) + properties
    fields = {"a": "writer", "b": "packed", "c": "TBW102", "d": "1", "e": "0", "f": "0", "g": str(SOURCE_TIME), "h": "0", "m": "true", "n": "broker-a"}
    header = json.dumps({"code": 320, "flag": 0, "language": "JAVA", "opaque": 1, "version": 513, "extFields": fields}).encode()
    with socket.create_connection((host, PORT)) as conn:
        conn.sendall(struct.pack(">II", 4 + len(header) + len(body), len(header)) + header + body)
        assert json.loads(conn.recv(4096)[8:])["code"] == 0


def receive_by_grpc(host: str, attempt: str) -> None:
    """Receives one message of spread for the group fifo, for 12 hours (ReceiveMessage)."""

    def field(number: int, value: bytes) -> bytes:
        return bytes([number << 3 | 2, len(value)]) + value

    request = field(1, field(2, b"fifo")) + field(2, field(1, field(2, b"spread"))) + b"\x20\x01" + field(5, b"\x08\xc0\xd1\x02") + field(8, attempt.encode())
    url = f"http://{host}:{PORT}/apache.rocketmq.v2.MessagingService/ReceiveMessage"
    line = ["curl", "-sS", "--http2-prior-knowledge", "-H", "content-type: application/grpc", "-H", "x-mq-client-id: writer", "--data-binary", "@-", url]
    answer = subprocess.check_output(line, input=struct.pack(">BI", 0, len(request)) + request)
    assert b"spread" in answer, answer


def call_kafka(host: str, key: int, version: int, body: bytes) -> bytes:
    """Sends one request of Kafka's protocol, and returns the body of the response."""
    with socket.create_connection((host, KAFKA_PORT)) as conn:
        conn.sendall(sized("i", struct.pack(">hhi", key, version, 1) + sized("h", b"writer") + body))
        answer = conn.makefile("rb")
        return answer.read(struct.unpack(">i", answer.read(4))[0])[4:]


def sized(length: str, data: bytes) -> bytes:
    return struct.pack(">" + length, len(data)) + data


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def use_kafka(hosts: list[str]) -> None:
    """Has producer 7 send its first batch of epoch 1 to partition 1 of numbered, and a member join the group kafka.app. Only the leaders accept."""
    one, topic, group = struct.pack(">i", 1), sized("h", b"numbered"), sized("h", b"kafka.app")
    checked = struct.pack(">hiqqqhii", 0, 0, SOURCE_TIME, SOURCE_TIME, 7, 1, 0, 1) + b"\x1c\0\0\0\x01\x10numbered\0"
    batch = bytes(8) + sized("i", struct.pack(">ibI", -1, 2, crc32c(checked)) + checked)
    produce = struct.pack(">hhi", -1, -1, 30_000) + one + topic + one + one + sized("i", batch)
    call_kafka(hosts[0], 3, 1, one + topic)
    assert b"\0\0" in [call_kafka(host, 0, 3, produce)[22:24] for host in hosts]
    subscription = sized("i", b"\0\0" + one + topic + struct.pack(">i", -1))
    join = group + struct.pack(">i", 1_800_000) + sized("h", b"") + sized("h", b"consumer") + one + sized("h", b"range") + subscription
    host, joined = next((host, answer) for host in hosts if (answer := call_kafka(host, 11, 0, join))[:2] == b"\0\0")
    member = joined[13 : 15 + joined[14]]  # the group's leader
    assert call_kafka(host, 14, 0, group + joined[2:6] + member + one + member + sized("i", b"assigned"))[:2] == b"\0\0"


def transact(hosts: list[str]) -> None:
    """Adds Kafka's transactions to the only partition of transacted: an aborted one, a committed one and an open one."""
    one, topic, name = struct.pack(">i", 1), sized("h", b"transacted"), sized("h", b"job")

    def call(key: int, version: int, body: bytes, code: slice) -> bytes:
        return next(answer for host in hosts if (answer := call_kafka(host, key, version, body))[code] == b"\0\0")

    call_kafka(hosts[0], 3, 1, one + topic)
    producer = call(22, 0, name + struct.pack(">i", 60_000), slice(4, 6))[6:16]
    for sequence, (value, commit) in enumerate(((b"aborted", b"\0"), (b"committed", b"\1"), (b"open", b""))):
        call(24, 0, name + producer + one + topic + one + bytes(4), slice(-2, None))
        fields = b"\0\0\0\x01" + bytes([2 * len(value)]) + value + b"\0"
        checked = struct.pack(">hiqq", 0x10, 0, SOURCE_TIME, SOURCE_TIME) + producer + struct.pack(">ii", sequence, 1) + bytes([2 * len(fields)]) + fields
        batch = bytes(8) + sized("i", struct.pack(">ibI", -1, 2, crc32c(checked)) + checked)
        call(0, 3, name + struct.pack(">hi", -1, 30_000) + one + topic + one + bytes(4) + sized("i", batch), slice(24, 26))
        if commit:
            call(26, 0, name + producer + commit, slice(4, 6))


class Channel:
    """Channel 1 of a connection of AMQP 0-9-1."""

    def __init__(self, conn: socket.socket) -> None:
        self.conn, self.input = conn, conn.makefile("rb")
        conn.sendall(b"AMQP\0\0\x09\x01")
        self.expect(10, 10)
        self.send(10, 11, bytes(4) + sized("B", b"PLAIN") + sized("I", b"\0guest\0guest") + sized("B", b"en_US"))
        self.send(10, 31, self.expect(10, 30)[:6] + bytes(2))
        self.call(10, 40, sized("B", b"/") + bytes(2))
        self.call(20, 10, bytes(1))
        self.call(85, 10, bytes(1))  # Confirm.Select

    def frame(self, kind: int, payload: bytes, channel: int = 1) -> None:
        self.conn.sendall(struct.pack(">BH", kind, channel) + sized("I", payload) + b"\xce")

    def send(self, cls: int, method: int, fields: bytes) -> None:
        self.frame(1, struct.pack(">HH", cls, method) + fields, channel=int(cls != 10))

    def expect(self, cls: int, method: int) -> bytes:
        """Returns the fields of the next method, which has to be this one."""
        kind = 0
        while kind != 1:
            kind, _, size = struct.unpack(">BHI", self.input.read(7))
            payload = self.input.read(size + 1)[:-1]
        assert payload[:4] == struct.pack(">HH", cls, method), payload
        return payload[4:]

    def call(self, cls: int, method: int, fields: bytes) -> bytes:
        self.send(cls, method, fields)
        return self.expect(cls, method + 1)

    def publish(self, exchange: str, key: str, body: str) -> None:
        self.send(60, 40, names(exchange, key) + bytes(1))
        self.frame(2, struct.pack(">HHQHB", 60, 0, len(body), 0x1000, 2))  # persistent
        self.frame(3, body.encode())
        self.expect(60, 80)


def names(*texts: str) -> bytes:
    """Begins the fields of a method of AMQP."""
    return bytes(2) + b"".join(sized("B", text.encode()) for text in texts)


def add_queues(host: str) -> None:
    """Declares three bound queues, has mail reject the first of its three messages, and deletes the queue gone."""
    with socket.create_connection((host, AMQP_PORT)) as conn:
        channel, durable = Channel(conn), b"\2"
        for exchange, kind in (("news", "topic"), ("refusals", "fanout")):
            channel.call(40, 10, names(exchange, kind) + durable + bytes(4))
        to_refusals = sized("B", b"x-dead-letter-exchange") + b"S" + sized("I", b"refusals")
        for queue, exchange, pattern, arguments in (("rejected", "refusals", "", b""), ("mail", "news", "user.*", to_refusals), ("gone", "news", "#", b"")):
            channel.call(50, 10, names(queue) + durable + sized("I", arguments))
            channel.call(50, 20, names(queue, exchange, pattern) + bytes(5))
        for i in range(3):
            channel.publish("news", "user.created", f"mail {i}")
        tag = channel.call(60, 70, names("mail") + bytes(1))[:8]
        channel.send(60, 90, tag + bytes(1))
        while channel.call(50, 10, names("rejected") + b"\1" + bytes(4))[9:13] != struct.pack(">I", 1):
            time.sleep(1)
        channel.call(50, 40, names("gone") + bytes(1))
        channel.call(10, 50, struct.pack(">HBHH", 200, 0, 0, 0))


def add_waiting(run: Callable[[str], str], host: str) -> None:
    """Adds messages that wait: in queues, for a paused binding, and as dead letters. Also Kafka's retention.bytes."""
    add_queues(host)
    for topic in ("bound", "copied"):
        run(f"topic create {topic} --queues 1 --broker broker-a")
    run("route bind bound copied --name waiting --paused")
    run("message send --topic bound --body waiting --count 2")
    run("group create failing --retry-max 0")
    while not json.loads(run("dead-letter list --group failing --output json"))[1:]:
        urllib.request.urlopen(f"http://{host}:{PORT}/api/v1/topics/bound/receive?group=failing&max=2&wait=2s&invisible=1s", b"").close()
    one = struct.pack(">i", 1)
    topic = sized("h", b"limited") + struct.pack(">ihi", 2, -1, 0) + one + sized("h", b"retention.bytes") + sized("h", b"1000000")
    assert call_kafka(host, 19, 4, one + topic + struct.pack(">ib", 30_000, 0))[17:19] == b"\0\0"


def record(topic: str, offset: int, body: str) -> bytes:
    """Encodes a message of queue 0 as RocketMQ stores it. Its body is also its key."""
    host = struct.pack(">4BI", 192, 0, 2, 1, 10911)
    properties = f"KEYS\x01{body}\x02UNIQ_KEY\x01id-{body}\x02".encode()
    head = struct.pack(">IIiiqqiq", 0xDAA320A7, zlib.crc32(body.encode()) & 0x7FFFFFFF, 0, 0, offset, 0, 0, SOURCE_TIME)
    rest = head + host + struct.pack(">q", SOURCE_TIME) + host + struct.pack(">iqI", 0, 0, len(body)) + body.encode()
    rest += bytes([len(topic)]) + topic.encode() + struct.pack(">H", len(properties)) + properties
    return struct.pack(">I", 4 + len(rest)) + rest


def add_imports(program: str, host: str, folder: Path) -> None:
    """Adds what came with format 9. Another server stands for the source's name server."""

    def call(method: str, path: str, body: object = b"") -> None:
        data = body if isinstance(body, bytes) else json.dumps(body).encode()
        urllib.request.urlopen(urllib.request.Request(f"http://{host}:{PORT}/api/v1{path}", data, {"Content-Type": "application/json"}, method=method)).close()

    source = f"{SOURCE_HOST}:{PORT}"
    server = subprocess.Popen([program, "server", "--data", folder / "names", "--bind", SOURCE_HOST, f"--broker-port={PORT}", *FLAGS])
    try:
        for shard in ("dropped", "copying", "sealed"):
            call("POST", "/imports", {"shard": shard, "nameservers": [source], "cluster": "Old", "address": source})
            call("POST", "/definitions", {"topics": [{"name": "imported", "shards": {shard: {"queues": 1}}}]})
            call("POST", f"/imports/{shard}/skip", {"queues": [{"topic": "imported", "queue": 0, "offset": 1000}]})
            call("POST", f"/imports/{shard}/copy", record("imported", 1000, "first") + record("imported", 1001, "second"))
        call("POST", "/imports/dropped/abandon")
        call("PATCH", "/imports/copying", {"progress": {"messages": 5, "lag": 3}})
        call("PATCH", "/imports/sealed", {"phase": "switching"})
        call("PATCH", "/imports/sealed", {"phase": "sweeping", "held": ["imported"]})
        call("POST", "/imports/sealed/adopt", record("imported", 1002, "late"))
    finally:
        server.terminate()
        server.wait()


def add_scale(run: Callable[[str], str], host: str) -> None:
    """Adds what came with format 18: one resize that is over, one that is under way, and a layout that scales out."""
    run("cluster config scale-out=on shard-drain-time=1s")
    for topic in ("resized", "resizing"):
        run(f"topic create {topic} --queues 2 --broker broker-b")
        run(f"message send --topic {topic} --body before --count 2")
    run("topic resize resized --queues 4 --keep-order")
    run("message send --topic resized --body after --queue 3")
    run("cluster rebalance --shards 9 --yes")
    run("cluster config shard-drain-time=24h")
    body, headers = json.dumps({"queues": 3, "keep_order": True}).encode(), {"Content-Type": "application/json"}
    urllib.request.urlopen(urllib.request.Request(f"http://{host}:{PORT}/api/v1/topics/resizing/resize", body, headers)).close()
    time.sleep(2)  # until its first step has begun


def add_awaited(run: Callable[[str], str], host: str) -> None:
    """Adds what came with format 20: two messages for which a group waits, in the segment that add_retention deletes."""
    run("topic create awaited --queues 1 --broker broker-d")
    for body in ("finished", "first", "second"):
        run(f"message send --topic awaited --body {body}")
    topic = f"http://{host}:{PORT}/api/v1/topics/awaited"
    with urllib.request.urlopen(f"{topic}/receive?group=slow&max=1&wait=20s", b"") as answer:
        receipts = json.dumps({"receipts": [item["receipt"] for item in json.load(answer)["items"]]}).encode()
    urllib.request.urlopen(urllib.request.Request(f"{topic}/ack?group=slow", receipts, {"Content-Type": "application/json"})).close()


def add_retention(run: Callable[[str], str], host: str) -> None:
    """Adds what came with format 19: a topic with large properties that has become compacted, and whose segment is deleted."""
    for topic in ("thinned", "filler"):
        run(f"topic create {topic} --queues 1 --broker broker-d")
    for key, body in (("a", "old"), ("b", "stays"), ("a", "new")):
        run(f"message send --topic thinned --key {key} --body {body} --property trace=" + "t" * 40_000)
    run("topic update thinned --attribute cleanup.policy=COMPACTION --attribute compaction.lag=0s")
    run("message send --topic filler --count 50 --body " + "f" * 50_000)
    run("cluster config retention-time=1m --broker broker-d")
    for _ in range(4):  # until it is compacted, and all nodes have copied it
        lock_queue(host)  # a lock that is not renewed would be forgotten
        time.sleep(28)
    lock_queue(host)
    assert json.loads(run("archive status --output json"))["retained_bytes"] > 0


def runner(program: str, host: str) -> Callable[..., str]:
    """Returns a function that runs a command against a server."""

    def run(command: str, stdin: str = "", token: str = "") -> str:
        line = [program, *command.split(), "--server", f"{host}:{PORT}", "--timeout=2m"]
        return subprocess.check_output(line, input=stdin, text=True, env=os.environ | {"METAQ_TOKEN": token})

    return run


def pack(folder: Path, name: str) -> None:
    subprocess.run(["tar", "--owner=0", "--group=0", "-caf", HERE / f"{name}.tar.zst", "-C", folder, "."], check=True)


def add_records(program: str, hosts: list[str], number: int, name: str, spools: bool, folder: Path) -> str:
    """Adds what came with formats 5 to 12 and 14 to 20, keeps the administrator's password, and returns the session."""
    host = hosts[0]
    run = runner(program, host)
    run("cluster rebalance --shards 3 --yes")
    run("topic create spread --queues 1")
    run("message send --topic spread --body spread --count 6")
    if number >= 6:
        run("topic create partial --queues 2 --broker broker-b")
        run("message send --topic partial --queue 0 --body partial")
        run("cluster config fileReservedTime=87601 --broker broker-c")
    if number >= 8:
        run("group create fifo --orderly")
        for attempt in "abc":
            receive_by_grpc(host, attempt)
    if number >= 9:
        add_imports(program, host, folder)
    if spools:
        run("topic create available --queues 1 --broker broker-a --attribute consistency=available")
    if number >= 11:
        prepare_branches(host)
        run("txn branch rollback 1:bb: --yes")
    if number >= 14:
        run("topic create numbered --queues 1")
        use_kafka(hosts)
    if number >= 15:
        run("topic create packed --queues 1 --broker broker-a")
        run("cluster config packed-records=on")
        time.sleep(5)  # until all nodes pack
        send_batch(host)
    if number >= 17:
        run("cluster config compress-after=1s")
    if number >= 16:
        run("topic create archived --queues 1 --broker broker-a --attribute retention.time=forever")
        run("message send --topic archived --count 700 --body " + "a" * 50_000)  # enough to be uploaded at once
        time.sleep(15)
        assert "all whole" in (verdict := run("archive verify")), verdict
    if number >= 18:
        add_scale(run, host)
    if number >= 20:
        add_awaited(run, host)
    if number >= 19:
        add_retention(run, host)
        run("topic create transacted --queues 1 --broker broker-b")
        transact(hosts)
    if number >= 20 or spools and number >= 19:
        add_waiting(run, host)
    password = run("access init")
    (HERE / f"{name}.password").write_text(password)
    session = run("access login admin", stdin=password).strip()
    for command in (
        "access user add ada --role developer --email ada@example.com",
        "access token create deploy --scope developer --days 3650",
        "environment set open --name archive --yes",
        "apply topic invoices --owner ada --purpose bookkeeping --rate 200",
    ):
        run(command, token=session)
    if number >= 7:
        run("access user add shop --role service --owner ada --pub spread --secret-stdin", stdin="the secret of format 7", token=session)
        run("access rule set shop Cluster:* --actions get", token=session)
        run("access rule set shop Topic:partial --actions all --deny --policy default --from 127.0.0.0/8", token=session)
    if number >= 12:
        run("access user add many --role service", token=session)
        run("access rule set many --actions pub " + " ".join(f"Topic:{i:0127}" for i in range(500)), token=session)
        for subject in ("topic partial --messages 100/h", "group fifo --messages 20/m", "user many --messages 90/m"):
            run(f"limit set {subject}", token=session)
    return session


def fill_spool(host: str, session: str, others: list[subprocess.Popen]) -> None:
    """Ends the other nodes, and sends three messages that the remaining node keeps in its spool."""
    for server in others:
        server.kill()
        server.wait()
    time.sleep(15)  # until the node knows that it reaches no leader
    headers = {"Content-Type": "text/plain", "Authorization": f"Bearer {session}"}
    for i in range(3):
        request = urllib.request.Request(f"http://{host}:{PORT}/api/v1/topics/available/messages", f"kept {i}".encode(), headers)
        with urllib.request.urlopen(request) as answer:
            assert json.load(answer)["spooled"]


def restore(program: str, host: str, session: str, servers: list[subprocess.Popen], folder: Path) -> None:
    """Ends the nodes, and leaves only the first one's folder, restored from a backup. It holds the imports, which needs format 13."""
    place = folder / "backups"
    subprocess.run([program, "backup", "create", "--to", place, "--server", f"{host}:{PORT}"], check=True, env=os.environ | {"METAQ_TOKEN": session})
    for server in servers:
        server.terminate()
        server.wait()
    for data in folder.glob("127.*"):
        shutil.rmtree(data)
    subprocess.run([program, "backup", "restore", "--from", place, "--data", folder / host], check=True)


def write(program: str, number: int, commit: str, folder: Path) -> None:
    """Raises the folder of format 1, and packs what each node leaves."""
    name, network = (commit, 100 + number) if commit else (f"format{number}", number)
    spools = bool(commit) and number >= 10
    complete = bool(commit) and number >= 18  # also backups, exports and a single server
    hosts = [f"127.251.{network}.{i + 1}" for i in range(3 if number >= 4 else 1)]
    join = ["--join", ",".join(f"{host}:{PORT}" for host in hosts)] if number >= 4 else []
    sites = {host: ["--region=east", f"--zone={zone}"] if number >= 10 else [] for host, zone in zip(hosts, "abc")}
    kafka = [f"--kafka-port={KAFKA_PORT}"] if number >= 14 else []
    amqp = [f"--amqp-port={AMQP_PORT}"] if number >= 19 else []
    archive = [f"--set=archive={folder / 'archive'}"] if number >= 16 else []
    (folder / hosts[0]).mkdir()
    (folder / "archive").mkdir()
    subprocess.run(["tar", "-xf", FIRST, "-C", folder / hosts[0]], check=True)
    flags = [f"--broker-port={PORT}", *FLAGS, *kafka, *amqp, *archive, *join]
    lines = [[program, "server", "--data", str(folder / host), "--bind", host, *flags, *sites[host]] for host in hosts]
    servers = [subprocess.Popen(line) for line in lines]
    try:
        time.sleep(15)  # until all nodes vote
        lock_queue(hosts[0])
        if number >= 3:
            for command in ("cluster config maxMessageSize=54321", "offset delete --group last --topic orders --yes"):
                subprocess.run([program, "--server", f"{hosts[0]}:{PORT}", *command.split()], check=True)
        if number >= 5:
            session = add_records(program, hosts, number, name, spools, folder)
        if complete:
            runner(program, hosts[0])(f"export parquet --topic pops --to {folder / 'export'} --until {EXPORTED_UNTIL}", token=session)
        if number >= 13:
            restore(program, hosts[0], session, servers, folder)
            servers = [subprocess.Popen(line) for line in lines]
            time.sleep(30)  # until all nodes have all shards
        if spools:
            fill_spool(hosts[0], session, servers[1:])
    finally:
        for i, server in enumerate(servers):
            (server.kill if i == 1 else server.terminate)()
            server.wait()
    for host in hosts:
        pack(folder / host, f"{name}-{host}")
    if archive:
        pack(folder / "archive", f"{name}.archive")
    if complete:
        for part in ("backups", "export"):
            pack(folder / part, f"{name}.{part}")
        write_single(program, number, f"{name}.single", f"127.251.{network}.4", folder / "single")


def write_single(program: str, number: int, name: str, host: str, folder: Path) -> None:
    """Has a release found a single server, kills it, and packs its folder, archive, backups and export."""
    run = runner(program, host)
    (folder / "archive").mkdir(parents=True)
    flags = [f"--broker-port={PORT}", f"--kafka-port={KAFKA_PORT}", *FLAGS, f"--set=archive={folder / 'archive'}", "--set=checkpoint-interval=1s"]
    flags += [f"--amqp-port={AMQP_PORT}"] if number >= 19 else []
    server = subprocess.Popen([program, "server", "--data", folder / "data", "--bind", host, *flags])
    try:
        time.sleep(5)  # until it serves
        for topic in ("archived --queues 1 --attribute retention.time=forever", "numbered --queues 2", "packed --queues 1", "filler --queues 1"):
            run(f"topic create {topic}")
        run("message send --topic archived --count 800 --body " + "a" * 50_000)
        run("cluster config retention-bytes=18MiB")
        time.sleep(75)  # until only the archive has the first messages
        run("cluster config retention-bytes=0 compress-after=1s shard-drain-time=1s")
        run(f"backup create --to {folder / 'backups'}")
        use_kafka([host])
        send_batch(host)
        run("message send --topic filler --count 200 --body " + "f" * 50_000)
        run("topic resize filler --queues 2 --keep-order")
        time.sleep(30)  # until the segment with both batches is compressed
        run("message send --topic packed --body last")
        if number >= 19:
            add_waiting(run, host)
        run(f"export parquet --topic packed --to {folder / 'export'}")
        run(f"backup create --to {folder / 'backups'}")
    finally:
        server.kill()
        server.wait()
    pack(folder / "data", f"{name}-{host}")
    for part in ("archive", "backups", "export"):
        pack(folder / part, f"{name}.{part}")


with tempfile.TemporaryDirectory() as temporary:
    write(sys.argv[1], int(sys.argv[2]), "".join(sys.argv[3:]), Path(temporary))
