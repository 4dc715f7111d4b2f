"""Apache Kafka's command-line tools against a cluster of three, with their output checked.

Needs Java and Maven, which fetches the tools. Each command and its output are in tools.log of the work directory."""

import pathlib
import re
import shlex
import shutil
import subprocess
import sys

from support import checks, install, options, ports, servers, waiting
from support.java import JAVA
from support.paths import OTTLA
from support.processes import Programs, supervised

PACKAGE = "org.apache.kafka.tools"
CLASSES = {
    "cluster": f"{PACKAGE}.ClusterTool",
    "configs": f"{PACKAGE}.ConfigCommand",
    "console-consumer": f"{PACKAGE}.consumer.ConsoleConsumer",
    "console-producer": f"{PACKAGE}.ConsoleProducer",
    "consumer-groups": f"{PACKAGE}.consumer.group.ConsumerGroupCommand",
    "dump-log": f"{PACKAGE}.DumpLogSegments",
    "features": f"{PACKAGE}.FeatureCommand",
    "log-dirs": f"{PACKAGE}.LogDirsCommand",
    "metadata-quorum": f"{PACKAGE}.MetadataQuorumCommand",
    "producer-perf-test": f"{PACKAGE}.ProducerPerformance",
    "reassign-partitions": f"{PACKAGE}.reassign.ReassignPartitionsCommand",
    "topics": f"{PACKAGE}.TopicCommand",
    "transactions": f"{PACKAGE}.TransactionsCommand",
}
SETTINGS = {
    "auto.create.topics.enable": "false",
    "group.initial.rebalance.delay.ms": 0,
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 1,
    "log.cleaner.backoff.ms": 500,
    "log.flush.offset.checkpoint.interval.ms": 1000,
}
COMPLAINTS = r"(?i)mismatch|invalid|corrupt|exception|error|isvalid: false|could not be decoded"
UUID = r"[\w-]{22}"


class Cluster(servers.Ottla):
    def quorum_settings(self) -> servers.Settings:
        """A dynamic quorum, whose voters kafka-metadata-quorum can change."""
        return {"controller.quorum.bootstrap.servers": ",".join(self.controllers.values())}


def command(line, *java_options):
    name, *arguments = shlex.split(line)
    return [*JAVA, *java_options, "-cp", jars, CLASSES[name], *arguments]


def run(line, *patterns, without=None, fails=False, stdin=""):
    """Runs a tool once. Its output, with single spaces between columns, has all patterns and is returned."""
    # Most of a run is the loading of classes, which an archive from the tool's first run halves.
    archive = processes.folder / f"{line.split()[0]}.jsa"
    sharing = f"-XX:{'SharedArchiveFile' if archive.exists() else 'ArchiveClassesAtExit'}={archive}"
    arguments = command(line, sharing, "-Xlog:disable")
    done = subprocess.run(arguments, input=stdin, capture_output=True, text=True, timeout=300, check=False)
    output = "\n".join(" ".join(row.split()) for row in (done.stdout + done.stderr).splitlines() if row.strip())
    told = f"$ kafka-{line}\n{output}\n"
    with open(processes.folder / "tools.log", "a") as log:
        print(told, file=log)
    assert bool(done.returncode) == fails, f"the exit status is {done.returncode}\n{told}"
    for pattern in patterns:
        assert re.search(pattern, output, re.MULTILINE), f"'{pattern}' is missing\n{told}"
    assert not (without and re.search(without, output, re.MULTILINE)), f"'{without}' is there\n{told}"
    return output


def see(line, *patterns, without=None):
    """Runs a tool that changes nothing until its output is right. A change reaches the brokers one by one."""
    return waiting.eventually(lambda: run(line, *patterns, without=without))


def create(topic, *flags):
    cluster.ottla("topic", "create", topic, "-p", "1", *flags)


def produce(topic, *lines, options=""):
    run(f"console-producer {BROKERS} --topic {topic} {options}", without=COMPLAINTS, stdin="\n".join(lines))


def identity(n, kind):
    """The id of a node's cluster or directory."""
    return re.findall(f"{kind}.id=({UUID})", (processes.folder / f"node-{n}/meta.properties").read_text())[0]


def transact(topic, records, rate):
    """The command that writes one transaction, whose id is the topic's name."""
    return (
        f"producer-perf-test {BROKERS} --topic {topic} --num-records {records} --throughput {rate} --record-size 10 "
        f"--transactional-id {topic} --transaction-duration-ms 900000 --command-property transaction.timeout.ms=900000"
    )


def leave_open(topic):
    """Kills a producer in the middle of a transaction, and returns its id and the transaction's first offset."""
    producer = processes.launch(f"producer-{topic}", command(transact(topic, 1000, 1)))
    row = r"^(\d+) \d+ -?\d+ \d+ \d+ (\d+)$"
    told = see(f"transactions {BROKERS} describe-producers --topic {topic} --partition 0", row)
    producer.kill()
    producer.wait()
    return re.findall(row, told, re.MULTILINE)[0]


def check_topics():
    topic = f"topics {BROKERS} --topic flights"
    run(f"{topic} --create --partitions 2 --replication-factor 3 --config retention.ms=3600000", "^Created topic flights")
    run(f"{topic} --create", "TopicExistsException", fails=True)
    whole = r"Leader: [123] Replicas: \d,\d,\d Isr: \d,\d,\d"
    head = f"TopicId: {UUID} PartitionCount: 2 ReplicationFactor: 3 Configs: .*retention.ms=3600000"
    see(f"{topic} --describe", head, f"Partition: 0 {whole}", f"Partition: 1 {whole}")
    run(f"{topic} --alter --partitions 4")
    see(f"{topic} --describe", "PartitionCount: 4", f"Partition: 3 {whole}")
    run(f"{topic} --alter --partitions 3", "InvalidPartitionsException", fails=True)
    see(f"topics {BROKERS} --list", "^flights$")
    run(f"{topic} --delete")
    see(f"topics {BROKERS} --list", without="^flights$")


def check_configs():
    create("settings")
    for entity, key, value, source in (
        ("topics --entity-name settings", "segment.ms", 60000, "TOPIC"),
        ("brokers --entity-name 2", "log.retention.ms", 7200000, "BROKER"),
        ("brokers --entity-default", "log.retention.ms", 3600000, "DEFAULT_BROKER"),
        ("groups --entity-name board", "consumer.session.timeout.ms", 50000, "GROUP"),
        ("client-metrics --entity-name watch", "interval.ms", 20000, "CLIENT_METRICS"),
    ):
        configs = f"configs {BROKERS} --entity-type {entity}"
        run(f"{configs} --alter --add-config {key}={value}", "^Completed updating")
        see(f"{configs} --describe", f"^{key}={value} sensitive=false synonyms={{DYNAMIC_{source}_CONFIG:{key}={value}")
        run(f"{configs} --alter --delete-config {key}", "^Completed updating")
        see(f"{configs} --describe", without=f"{key}={value}")
    run(f"configs {BROKERS} --topic settings --alter --add-config segment.ms=soon", "InvalidConfiguration", fails=True)
    see(f"configs {BROKERS} --broker 3 --describe --all", "STATIC_BROKER_CONFIG:node.id=3")

    loggers = f"configs {BROKERS} --entity-type broker-loggers --entity-name"
    listed = r"(\S+quorum)=INFO"
    logger = re.findall(listed, run(f"{loggers} 1 --describe", "^root=WARN", listed))[0]
    run(f"{loggers} 1 --alter --add-config {logger}=DEBUG", "^Completed updating")
    run(f"{loggers} 1 --describe", f"^{logger}=DEBUG")
    run(f"{loggers} 2 --describe", f"^{logger}=INFO")
    run(f"{loggers} 1 --alter --delete-config {logger}", "^Completed updating")
    run(f"{loggers} 1 --describe", without=f"^{logger}=DEBUG")


def check_reassign_partitions():
    create("moved", "-r", "1")
    run(
        f"producer-perf-test {BROKERS} --topic moved --num-records 500 --throughput -1 --record-size 10000", "^500 records sent"
    )
    topics, plan = processes.folder / "topics.json", processes.folder / "plan.json"
    topics.write_text('{"version": 1, "topics": [{"topic": "moved"}]}')
    reassign = f"reassign-partitions {BROKERS}"
    generate = f"{reassign} --generate --topics-to-move-json-file {shlex.quote(str(topics))} --broker-list 1,2,3"
    run(generate, "^Proposed partition reassignment", '"topic":"moved"')
    plan.write_text('{"version": 1, "partitions": [{"topic": "moved", "partition": 0, "replicas": [3, 2, 1]}]}')
    planned = f"{reassign} --reassignment-json-file {shlex.quote(str(plan))}"
    run(f"{planned} --execute --throttle 1000", "throttle limit was set to 1000 B/s", "^Successfully started")
    run(f"{reassign} --list", r"^moved-0: replicas: 3,2,1. adding: \d,\d")
    run(f"{planned} --cancel", "^Successfully cancelled partition reassignment for: moved-0")
    run(f"{planned} --execute --throttle 1000", "^Successfully started")
    run(f"{planned} --verify", "moved-0 is still in progress")
    run(f"{planned} --execute --additional --throttle 50000000", "throttle limit was set to 50000000 B/s")
    see(f"{planned} --verify", "moved-0 is completed", "^Clearing broker-level throttles")
    see(f"configs {BROKERS} --entity-type brokers --describe", without="throttled")
    sizes = [rf'"broker":{n},[^}}]*"partition":"moved-0","size":5\d{{6}},' for n in cluster.brokers]
    see(f"log-dirs {BROKERS} --describe --topic-list moved", *sizes)


def check_features():
    create("levels")
    features = f"features {BROKERS}"
    level_is = "^Feature: transaction.version SupportedMinVersion: 0 SupportedMaxVersion: 2 FinalizedVersionLevel:"
    see(f"{features} describe", f"{level_is} 2", "^Feature: ottla.version .* FinalizedVersionLevel: 7")
    for verb, level in (("downgrade", 1), ("upgrade", 2)):
        run(f"{features} {verb} --feature transaction.version={level}", f"transaction.version was {verb}d to {level}")
        see(f"{features} describe", f"{level_is} {level}")
        run(transact("levels", 3, -1), "^3 records sent", without=COMPLAINTS)
    run(f"{features} upgrade --feature transaction.version=3", "Could not upgrade transaction.version to 3", fails=True)
    see(f"features {CONTROLLERS} describe", f"{level_is} 2")


def check_consumer_groups():
    create("read")
    produce("read", *"0123456789")
    groups = f"consumer-groups {BROKERS}"
    for protocol in ("classic", "consumer"):
        group = f"{groups} --group {protocol}"
        consume = f"console-consumer {BROKERS} --topic read --group {protocol} --command-property group.protocol={protocol}"
        member = processes.launch(
            protocol, command(f"{consume} --from-beginning --command-property auto.commit.interval.ms=100")
        )
        see(f"{group} --describe", rf"^{protocol} read 0 10 10 0 \S+ /127.0.0.1 console-consumer$")
        see(f"{group} --describe --members --verbose", rf"^{protocol} \S+ /127.0.0.1 console-consumer 1 .*read:0")
        see(f"{groups} --list --type --state", f"^{protocol} {protocol.title()} Stable$")
        member.terminate()
        member.wait(120)
        see(f"{group} --describe --state", f"^{protocol} .* Empty 0$")
        run(f"{group} --reset-offsets --topic read --shift-by -3 --execute", f"^{protocol} read 0 7$")
        run(f"{group} --describe", f"^{protocol} read 0 7 10 3 - - -$")
        run(f"{consume} --max-messages 1", "^7$")
        run(f"{group} --delete", "was successful")
    run(f"{groups} --list", without="^(classic|consumer)$")


def check_transactions():
    create("open")
    transactions, partition = f"transactions {BROKERS}", "--topic open --partition 0"
    produce("open", "before")
    producer, first = leave_open("open")
    assert first == "1", f"the transaction begins at {first}"
    produce("open", "after")
    read = f"console-consumer {BROKERS} {partition} --offset earliest --isolation-level read_committed --max-messages 2"
    printed = processes.folder / "reader.out"
    with printed.open("wb") as out:
        reader = processes.launch("reader", command(read), stdout=out)
    waiting.wait("the record before the transaction is not read", lambda: "before" in printed.read_text(), 120)
    run(f"{transactions} list", f"^open [123] {producer} Ongoing$")
    run(f"{transactions} describe --transactional-id open", rf"^[123] open {producer} \d+ Ongoing 900000 \d+ \d+ open-0$")
    # A transaction that its coordinator knows does not hang, whatever its age.
    run(f"{transactions} find-hanging --topic open --max-transaction-timeout 0", "^Topic Partition", without="^open")
    assert printed.read_text() == "before\n", f"an open transaction holds up nobody:\n{printed.read_text()}"
    assert not processes.log("reader"), f"the reader complains:\n{processes.log('reader')}"
    run(f"{transactions} abort {partition} --start-offset {first}")
    waiting.wait("the reader does not go on after the abort", lambda: reader.poll() is not None, 120)
    assert printed.read_text() == "before\nafter\n", f"wrong records are read:\n{printed.read_text()}{processes.log('reader')}"
    run(f"{transactions} describe-producers {partition}", f"^{producer} .* None$")
    # Followers answer for their own copies.
    run(f"{transactions} find-hanging --broker-id 1", "^Topic Partition", without="^open")
    for n in cluster.brokers:
        see(f"{transactions} describe-producers {partition} --broker-id {n}", f"^{producer} .* None$")

    # A transaction hangs once its coordinator has forgotten it.
    create("hangs")
    producer, first = leave_open("hangs")
    cluster.ottla("topic", "delete", "__transaction_state", "--yes")
    find = f"{transactions} find-hanging --topic hangs --max-transaction-timeout 0"
    see(find, rf"^hangs 0 {producer} \d+ -?\d+ {first} ")
    run(f"{transactions} abort --topic hangs --partition 0 --start-offset {first}")
    see(find, "^Topic Partition", without="^hangs")


def dump(partition, ending, option, *patterns, without=COMPLAINTS):
    """Dumps files of node 1 until the output is right. Each attempt lists them, because the cleaner replaces segments."""

    def attempt():
        files = sorted(map(str, (processes.folder / "node-1" / partition).glob(f"*.{ending}")))
        return run(f"dump-log {option} --files {shlex.quote(','.join(files))}", *patterns, without=without)

    return waiting.eventually(attempt)


def check_dump_log():
    create("marked")
    run(transact("marked", 3, -1), "^3 records sent")
    producer, first = leave_open("marked")
    run(f"transactions {BROKERS} forceTerminateTransaction --transactionalId marked")
    abort = r"offset: (\d+) .* endTxnMarker: ABORT"
    told = dump("marked-0", "log", "--print-data-log", "offset: 3 .* endTxnMarker: COMMIT", abort)
    last = int(re.findall(abort, told)[0])
    entry = f"^version: 0 producerId: {producer} firstOffset: {first} lastOffset: {last} lastStableOffset: {last + 1}$"
    dump("marked-0", "txnindex", "", entry)
    names = ("Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort")
    states = [f'"transactionalId":"marked".*"producerId":{producer},.*"transactionStatus":"{name}"' for name in names]
    dump("__transaction_state-0", "log", "--transaction-log-decoder", *states)

    create("compacted", "-c", "cleanup.policy=compact", "-c", "segment.ms=100", "-c", "min.cleanable.dirty.ratio=0")
    keyed = "--reader-property parse.key=true"
    produce("compacted", "a\tstale", "b\tstale", options=keyed)
    produce("compacted", "a\tstale", "b\tlast", "a\tlast", options=keyed)
    produce("compacted", "c\tseals", options=keyed)
    kept = ("offset: 3 .* key: b payload: last", "offset: 4 .* key: a payload: last", "offset: 5 .* key: c payload: seals")
    dump("compacted-0", "log", "--print-data-log", *kept, without=f"{COMPLAINTS}|stale")


def check_metadata_quorum():
    for bootstrap in (BROKERS, CONTROLLERS):
        quorum = f"metadata-quorum {bootstrap}"
        voters = [f'^CurrentVoters: .*"id": {n}, [^}}]*CONTROLLER://{address}' for n, address in cluster.controllers.items()]
        see(f"{quorum} describe --status", f"^ClusterId: {identity(1, 'cluster')}$", "^LeaderId: [123]$", *voters)
        rows = {n: rf"^{n} {identity(n, 'directory')} \d+ \d+ \d+ \d+" for n in cluster.brokers}
        all_vote = [f"{row} (Leader|Follower)$" for row in rows.values()]
        told = see(f"{quorum} describe --replication", *all_vote)
        # Two leave: the leader last in the first round, and first in the second. The leader is the first to come back.
        follower, leader = (int(re.findall(rf"^(\d) .* {role}$", told, re.MULTILINE)[0]) for role in ("Follower", "Leader"))
        for n in (follower, leader) if bootstrap == BROKERS else (leader, follower):
            voter = f"--controller-id {n} --controller-directory-id={identity(n, 'directory')}"
            run(f"{quorum} remove-controller {voter}", f"^Removed KRaft controller {n}")
            see(f"{quorum} describe --replication", f"{rows[n]} Observer$")
        for n in (leader, follower):
            file = processes.folder / f"node-{n}.properties"
            run(f"{quorum} --command-config {shlex.quote(str(file))} add-controller", f"^Added controller {n}")
        see(f"{quorum} describe --replication", *all_vote)


def check_cluster():
    for bootstrap, addresses, kind in ((BROKERS, cluster.brokers, "broker"), (CONTROLLERS, cluster.controllers, "controller")):
        run(f"cluster cluster-id {bootstrap}", f"^Cluster ID: {identity(1, 'cluster')}$")
        rows = [f"^{n} {address.replace(':', ' ')} .*{kind}$" for n, address in addresses.items()]
        see(f"cluster list-endpoints {bootstrap}", *rows)
    endpoints = f"cluster list-endpoints {BROKERS} --include-fenced-brokers"
    assert cluster.node(3).terminate() == 0, "node 3 does not stop cleanly"
    see(endpoints, "^1 .* unfenced broker$", "^3 .* fenced broker$")
    run(f"cluster unregister {BROKERS} --id 3", "^Broker 3 is no longer registered")
    see(endpoints, "^1 .* unfenced broker$", without="^3 ")
    cluster.node(3).start()
    cluster.wait_until_whole()


CHECKS = {
    "topics": check_topics,
    "configs": check_configs,
    "reassign-partitions": check_reassign_partitions,
    "features": check_features,
    "consumer-groups": check_consumer_groups,
    "transactions": check_transactions,
    "dump-log": check_dump_log,
    "metadata-quorum": check_metadata_quorum,
    "cluster": check_cluster,
}

ask = options.parser(__doc__)
ask.add_argument("--only", nargs="+", choices=CHECKS, default=CHECKS, metavar="TOOL", help="some of: %(choices)s")
ask.add_argument("--port", type=int, default=ports.BLOCKS["tools"], help="the first of six ports (%(default)s)")
ask.add_argument("--work", type=pathlib.Path, help="a directory for data and logs, which are then kept")
given = ask.parse_args()
if not (shutil.which("java") and shutil.which("mvn")):
    sys.exit("Apache Kafka's tools need Java and Maven")

jars = install.kafka_tools()
with options.work_directory(given.work) as work, supervised(work, Programs(OTTLA), ports.Ports(given.port)) as processes:
    cluster = Cluster(processes, "node", 3, SETTINGS)
    BROKERS = f"--bootstrap-server {cluster.bootstrap}"
    CONTROLLERS = f"--bootstrap-controller {','.join(cluster.controllers.values())}"
    held = [checks.passes(f"kafka-{name}", CHECKS[name]) for name in given.only]
    sys.exit(0 if checks.conclude(held) else 1)
