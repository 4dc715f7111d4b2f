"""What the checks of a cluster share: its nodes, its state, waiting for a state, and Apache Kafka's jars."""

import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import time

OTTLA = os.path.abspath(os.environ.get("OTTLA", pathlib.Path(__file__).resolve().parents[1] / "target/release/ottla"))
KAFKA = "4.3.1"
JAVA = ["java", "-Xmx192m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]


def wait(what, is_so, seconds=60):
    until = time.time() + seconds
    while not is_so():
        assert time.time() < until, what
        time.sleep(0.2)


def is_whole(status, brokers):
    """Whether so many brokers are there, none fenced, and every partition has a leader and all its replicas in sync; `status`
    is what `ottla cluster status --output json` printed, or None."""
    status = status and json.loads(status)
    return (
        bool(status)
        and len(status["brokers"]) == brokers
        and not any(b["fenced"] for b in status["brokers"])
        and status["without_leader"] == 0
        and status["under_replicated"] == 0
    )


def fetch_jars(folder, *names):
    """Fetches artifacts of Apache Kafka with Maven, and returns their class path."""
    artifacts = [("org.apache.kafka", name, KAFKA) for name in names]
    artifacts.append(("org.apache.logging.log4j", "log4j-slf4j-impl", "2.25.1"))
    named = "<groupId>{}</groupId><artifactId>{}</artifactId><version>{}</version>".format
    needed = "".join(f"<dependency>{named(*artifact)}</dependency>" for artifact in artifacts)
    project = f"<modelVersion>4.0.0</modelVersion>{named('ci', 'ci', 1)}<dependencies>{needed}</dependencies>"
    if not (folder / "libs").exists():
        (folder / "pom.xml").write_text(f"<project>{project}</project>")
        copy = ["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=libs"]
        assert any(subprocess.run(copy, cwd=folder, check=False).returncode == 0 for _ in range(3)), "Maven fetches no jars"
    return f"{folder}/libs/*"


class Cluster:
    """Three nodes on six ports of 127.0.0.1, and the processes around them. All end with the `with` block.

    Data and logs are kept if `work` names a directory for them."""

    NODES = (1, 2, 3)

    def __init__(self, port, work, settings, voters_change=False):
        self.is_kept = work is not None
        self.work = pathlib.Path(work or tempfile.mkdtemp()).resolve()
        self.work.mkdir(parents=True, exist_ok=True)
        self.brokers = {n: f"127.0.0.1:{port + n - 1}" for n in self.NODES}
        self.controllers = {n: f"127.0.0.1:{port + n + 2}" for n in self.NODES}
        self.bootstrap = ",".join(self.brokers.values())
        if voters_change:
            quorum = {"controller.quorum.bootstrap.servers": ",".join(self.controllers.values())}
        else:
            quorum = {"controller.quorum.voters": ",".join(f"{n}@{address}" for n, address in self.controllers.items())}
        self.shared = {**quorum, **settings}
        self.nodes = {}
        self.started = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.started:
            process.kill()
            process.wait()
        if not self.is_kept:
            shutil.rmtree(self.work)

    def launch(self, name, command):
        with open(self.work / f"{name}.log", "ab") as log:
            process = subprocess.Popen([str(part) for part in command], stdout=log, stderr=log)
        self.started.append(process)
        return process

    def write_properties(self, name, settings):
        file = self.work / f"{name}.properties"
        file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        return file

    def settings(self, n):
        return {
            "node.id": n,
            "log.dirs": self.work / f"node-{n}",
            "listeners": f"PLAINTEXT://{self.brokers[n]},CONTROLLER://{self.controllers[n]}",
            "ottla.http.listener": "",
            "ottla.cores": 1,
            "default.replication.factor": 3,
            "min.insync.replicas": 2,
            **self.shared,
        }

    def serve(self, n):
        pairs = [part for key, value in self.settings(n).items() for part in ("--set", f"{key}={value}")]
        self.nodes[n] = self.launch(f"node-{n}", [OTTLA, "serve", *pairs])

    def start(self):
        for n in self.NODES:
            self.serve(n)
        wait("the cluster does not form", self.is_whole, 120)

    def ottla(self, *arguments):
        """What a command prints, or None if it fails."""
        environment = dict(os.environ, OTTLA_BOOTSTRAP=self.bootstrap)
        done = subprocess.run([OTTLA, *arguments], capture_output=True, text=True, timeout=120, env=environment, check=False)
        return done.stdout if done.returncode == 0 else None

    def is_whole(self):
        return is_whole(self.ottla("cluster", "status", "--output", "json"), len(self.NODES))
