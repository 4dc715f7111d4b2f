"""Groups of both protocols whose members are clients that nobody here wrote: three share twelve partitions, one is killed, another
joins; every record is delivered, nothing is skipped behind a committed offset, and lag ends at 0.

Arguments: ADDRESS WORK JARS [--short]. WORK has venv/ with confluent-kafka and node_modules/ with kafkajs; JARS is Java's class
path for Kafka's tools, or empty where there is no Java. --short writes fewer records."""

import json
import os
import pathlib
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from support import install
from support.java import JAVA
from support.paths import OTTLA
from support.skips import skip_check
from support.waiting import wait

address, work, jars = sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3]
is_short = sys.argv[4:] == ["--short"]
PARTITIONS, PHASE = 12, 1000 if is_short else 20000
KILLED = 0

PYTHON = """
import sys, signal
from confluent_kafka import Consumer, KafkaError, KafkaException
stop = []
signal.signal(signal.SIGTERM, lambda *_: stop.append(1))
c = Consumer({"bootstrap.servers": sys.argv[1], "group.id": sys.argv[3], "auto.offset.reset": "earliest",
              "auto.commit.interval.ms": 500, "enable.auto.offset.store": False, "client.id": "python",
              **({"group.protocol": "consumer"} if sys.argv[4] == "consumer" else
                 {"session.timeout.ms": 6000, "partition.assignment.strategy": sys.argv[4]})})
c.subscribe([sys.argv[2]])
while not stop:
    m = c.poll(0.2)
    if m is not None and not m.error():
        sys.stdout.write(m.value().decode() + "\\n")
        sys.stdout.flush()
        # By default, poll stores the offset, and a background thread can commit it before the record is printed.
        try:
            c.store_offsets(m)
        except KafkaException as error:
            # The partition has been revoked. Its next owner gets the record again.
            if error.args[0].code() != KafkaError._STATE:
                raise
c.close()
"""
NODE = """
const { Kafka, logLevel } = require('kafkajs')
const [address, topic, group] = process.argv.slice(2)
const kafka = new Kafka({ clientId: 'kafkajs', brokers: [address], logLevel: logLevel.NOTHING })
const consumer = kafka.consumer({ groupId: group, sessionTimeout: 6000, heartbeatInterval: 500, rebalanceTimeout: 10000 })
process.on('SIGTERM', async () => { await consumer.disconnect(); process.exit(0) })
;(async () => {
  await consumer.connect()
  await consumer.subscribe({ topics: [topic], fromBeginning: true })
  await consumer.run({ autoCommitInterval: 500, eachMessage: async ({ message }) => {
    process.stdout.write(message.value.toString() + '\\n')
  } })
})()
"""
(work / "member.py").write_text(PYTHON)
(work / "member.js").write_text(NODE)
SETTINGS = "auto.commit.interval.ms=500\nauto.offset.reset=earliest\n"
(work / "java.properties").write_text(SETTINGS + "session.timeout.ms=6000\n")
(work / "java-consumer.properties").write_text(SETTINGS + "group.protocol=consumer\n")


# confluent-kafka stops the world for a rebalance, or gives up only what moves (KIP-429), or does as the coordinator
# says (KIP-848).
STRATEGIES = {"python": "range", "cooperative": "cooperative-sticky", "consumer": "consumer"}


def command(kind, topic, group, n):
    if kind in STRATEGIES:
        member = [str(work / "venv/bin/python"), str(work / "member.py")]
        return [*member, address, topic, group, STRATEGIES[kind]]
    if kind == "kafkajs":
        return ["node", str(work / "member.js"), address, topic, group]
    # With this protocol, Java 4.3.1 can auto-commit the records of a poll while the console consumer still prints them.
    if kind == "java-consumer" and n == KILLED:
        classes = install.java_classes([pathlib.Path(__file__).with_name("GroupMember.java")], jars)
        return [*JAVA, "-cp", classes, "GroupMember", address, topic, group, str(work / f"{kind}.properties")]
    return [
        *JAVA,
        "-cp",
        jars,
        "org.apache.kafka.tools.consumer.ConsoleConsumer",
        "--bootstrap-server",
        address,
        "--topic",
        topic,
        "--group",
        group,
        "--command-config",
        str(work / f"{kind}.properties"),
    ]


def start(kind, topic, group, n):
    environment = dict(os.environ, NODE_PATH=str(work / "node_modules"))
    with open(work / f"{topic}-{n}.out", "wb") as out, open(work / f"{topic}-{n}.log", "wb") as log:
        return subprocess.Popen(command(kind, topic, group, n), stdout=out, stderr=log, env=environment)


def ottla(*arguments, **given):
    environment = dict(os.environ, OTTLA_BOOTSTRAP=address)
    done = subprocess.run([OTTLA, *arguments], check=True, capture_output=True, text=True, env=environment, **given)
    return done.stdout


def described(group):
    try:
        return json.loads(ottla("group", "--output", "json", "describe", group))
    except subprocess.CalledProcessError:
        return {"state": "Dead", "members": [], "partitions": []}


def produce(topic, first):
    # Without keys, the few records of a short run would all go to one partition.
    line, options = ("{0}={0}\n", ["--key-separator", "="]) if is_short else ("{0}\n", [])
    ottla("produce", topic, *options, input="".join(map(line.format, range(first, first + PHASE))))


def shared_by(group, count):
    now = described(group)
    owners = [p["member"] for p in now["partitions"] if p["member"]]
    return now["state"] == "Stable" and len(now["members"]) == count == len(set(owners)) and len(owners) == PARTITIONS


def lag(group):
    partitions = described(group)["partitions"]
    return sum(p["end"] - (p["offset"] or 0) for p in partitions) if len(partitions) == PARTITIONS else -1


def assert_delivered(kind, topic, members):
    lines = [line for n in range(members) for line in (work / f"{topic}-{n}.out").read_text().splitlines()]
    got = set(lines)
    missing = [n for n in range(3 * PHASE) if str(n) not in got]
    unparsable = [line for line in lines if not line.isdigit()]
    logs = [f"-- the end of member {n}'s log\n{(work / f'{topic}-{n}.log').read_text()[-1500:]}" for n in range(members)]
    assert not missing, "\n".join(
        [
            f"{kind}: {len(missing)} records were skipped, the first {missing[:5]}",
            f"{len(unparsable)} lines are not records, the first {unparsable[:20]}",
            *logs,
        ]
    )


def run(kind):
    topic, group = f"shared-{kind}", f"group-{kind}"
    ottla("topic", "create", topic, "-p", str(PARTITIONS))
    produce(topic, 0)
    members = [start(kind, topic, group, n) for n in range(3)]
    try:
        wait(f"{kind}: three members do not share {PARTITIONS} partitions: {described(group)}", lambda: shared_by(group, 3))
        produce(topic, PHASE)
        members[KILLED].kill()
        members.append(start(kind, topic, group, 3))
        produce(topic, 2 * PHASE)
        wait(f"{kind}: the members do not share again", lambda: shared_by(group, 3))
        wait(f"{kind}: lag does not end at 0", lambda: lag(group) == 0)
    finally:
        for member in members:
            member.send_signal(signal.SIGTERM)
        for member in members:
            try:
                member.wait(30)
            except subprocess.TimeoutExpired:
                member.kill()
    assert_delivered(kind, topic, len(members))
    print(f"{kind}: three members, one killed, one more: {3 * PHASE} records, all delivered, lag 0\n", end="")
    return topic, group


kinds = (
    list(STRATEGIES)
    + (["kafkajs"] if (work / "node_modules/kafkajs").exists() else [])
    + (["java", "java-consumer"] if jars else [])
)
if "kafkajs" not in kinds:
    skip_check("groups with KafkaJS", f"it is not in {work}/node_modules")
if not jars:
    skip_check("groups with Java, and kafka-consumer-groups", "no class path is given")
# Each kind has its own topic and group, and mostly waits for rebalances and for the killed member's session to expire.
with ThreadPoolExecutor(3) as pool:
    topic, group = list(pool.map(run, kinds))[-1]


def tool(*arguments):
    classes = [*JAVA, "-cp", jars, "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand"]
    done = subprocess.run([*classes, "--bootstrap-server", address, *arguments], check=False, capture_output=True, text=True)
    output = done.stdout + done.stderr
    assert done.returncode == 0 and "Error" not in output, output
    return done.stdout


if jars:
    wait("the last group does not become empty", lambda: described(group)["state"] == "Empty")
    assert set(tool("--list").split()) >= {f"group-{kind}" for kind in kinds}
    rows = [line.split() for line in tool("--describe", "--group", group).splitlines() if f" {topic} " in f" {line} "]
    assert len(rows) == PARTITIONS and all(row[5] == "0" for row in rows), rows
    tool("--reset-offsets", "--group", group, "--all-topics", "--to-earliest", "--execute")
    assert lag(group) == 3 * PHASE, "the offsets were not reset"
    tool("--delete", "--group", group)
    assert described(group)["state"] == "Dead"
    print("kafka-consumer-groups lists, describes, resets and deletes")
