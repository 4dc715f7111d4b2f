"""The steps of the deep run: every check that the gate lacks. Long suites come first, so that short ones fill the gaps."""

from support.ports import BLOCKS

from runner.step import Sharing, Step

RELEASE = ("build-release",)
# Some suites also start the simulator, the examples or test programs.
BOTH = ("build-release", "build")
SEEDED = '--seed "$SEED"'
# The commits whose clusters must upgrade to this one: release 0.2.0 by a restart of all nodes, and 0.3.0 node by node.
EARLIER = ("e9691c2c", "b52775ce")
# The upgrades run side by side, so each has its own part of the suite's ports.
UPGRADE_PORTS = {commit: BLOCKS["upgrade"] + 10 * index for index, commit in enumerate(EARLIER)}


def build(name: str, purpose: str, command: str) -> Step:
    return Step(name, purpose, command, Sharing.ALONE, ("programs",), timeout_minutes=60)


def on_release(name: str, purpose: str, arguments: str = "", needs: tuple[str, ...] = RELEASE) -> Step:
    return Step(name, purpose, f"OTTLA=target/release/ottla .ci/launch {name} {arguments}".rstrip(), needs=needs)


def computing(name: str, purpose: str, command: str, needs: tuple[str, ...] = ("build",)) -> Step:
    return Step(name, purpose, command, Sharing.BACKGROUND, needs, timeout_minutes=90)


# These run before the suites that need them, in every run. They take seconds if nothing has changed.
BUILDS = [
    Step(
        "programs",
        "Checks the toolchains, and installs missing Debian packages",
        "bash .ci/support/install-programs",
        Sharing.ALONE,
    ),
    build("build", "Builds the tests and the debug programs", "cargo test --workspace --locked --no-run --quiet"),
    build("build-release", "Builds the release", "cargo build --locked --release --quiet"),
    build("build-references", "Builds the tests that use outside implementations", ".ci/launch references --no-run --quiet"),
    *[
        build(f"build-{commit}", "Builds an earlier commit", f"python3 .ci/support/provide ottla {commit}")
        for commit in EARLIER
    ],
]

SUITES = [
    on_release("connect", "The PostgreSQL connectors under kills, migrations and failovers, and beside Debezium", SEEDED),
    on_release("interop", "Real clients in four languages: one node, a cluster, and hosts in network namespaces", SEEDED),
    on_release("kubernetes", "The Helm chart and the Compose files, with Kubernetes' real control plane"),
    on_release("tools", "Apache Kafka's command-line tools"),
    on_release("clusters", "Moves from Kafka and of whole applications, and mirrors under kills", SEEDED, BOTH),
    on_release("console", "The console in Chromium, with axe-core"),
    Step(
        "console-kafka",
        "The console in Chromium, against Apache Kafka",
        "OTTLA=target/release/ottla .ci/launch console --kafka",
        needs=RELEASE,
    ),
    Step("site", "The manual's site: links, search and diagrams, in Chromium", ".ci/launch site", needs=("programs",)),
    Step("timeline", "The simulator's HTML report, in Chromium", ".ci/launch timeline", needs=("build",)),
    on_release("streams", "The streams library beside Kafka Streams", SEEDED, BOTH),
    *[
        Step(
            f"upgrade-{commit}",
            "An upgrade from that commit, a rollback and finalization",
            f"OTTLA=target/release/ottla PORT={UPGRADE_PORTS[commit]} .ci/launch upgrade {commit}",
            needs=(*RELEASE, f"build-{commit}"),
        )
        for commit in EARLIER
    ],
    on_release("failover", "Two linked clusters fail over and back under load"),
    Step(
        "recovery",
        "A sick node is named and routed around, and an overload demotes none",
        "OTTLA=target/release/ottla .ci/launch recovery --seconds 20 --overload 60",
        Sharing.ALONE,
        RELEASE,
    ),
    on_release("exactly-once", "Transactional pipelines of real clients under kills", f"--rows 6000 --kills 3 {SEEDED}"),
    on_release("testing", "The examples and fixtures of `ottla test`, and `ottla check` against Kafka and Ottla"),
    on_release("packages", "The Debian package, the wheel and the container image", "target/release/ottla", BOTH),
    Step(
        "power",
        "Power losses on ext4 and XFS, also under load",
        "DEEP_TESTS=1 OTTLA=target/release/ottla .ci/launch power",
        needs=BOTH,
    ),
    on_release("security", "TLS, SASL, ACLs and quotas with real clients"),
    on_release("kerberos", "Kerberos with Java and librdkafka, and a migration from a Kafka that uses it"),
    on_release("registry", "The schema registry with Python, JavaScript and Go clients"),
    on_release("queues", "Share groups with workers in four languages under kills", SEEDED, BOTH),
    on_release("tiered", "Tiered storage, restores and the S3 sink with SeaweedFS and Azurite", SEEDED, BOTH),
    on_release("files", "Every type in the S3 sink's Parquet and Avro, read by Spark, DuckDB and pyarrow"),
    on_release("avro-pairs", "Verdicts on Avro compatibility beside Confluent's checker", SEEDED),
    on_release("release", "The release is stripped and has no injected bug"),
    Step(
        "references",
        "Tests against librdkafka, kafka-protocol and apache-avro",
        'FUZZ_SEED="$SEED" .ci/launch references',
        needs=("build-references",),
    ),
    Step(
        "benchmark",
        "A short `cargo compare` works",
        "target/debug/ottla-compare --ottla target/release/ottla --only fetch,lines --rounds 1 --warm-up 0",
        needs=(*RELEASE, "build-references"),
    ),
    computing("container", "The Dockerfile and Compose's volumes, with buildah", ".ci/launch container", ("programs",)),
    computing("publishing-bundle", "The workflows and release.py", ".ci/launch publishing --only 'workflows|bundle'", BOTH),
    computing("publishing-crates", "Each crate builds from its package", ".ci/launch publishing --only crates", BOTH),
    computing("publishing-git", "`cargo install` from a git URL", ".ci/launch publishing --only git", BOTH),
    computing("platforms-darwin", "The code compiles for macOS", ".ci/launch platforms --only darwin", ("programs",)),
    computing("platforms-arm64", "A build for arm64 runs under QEMU", ".ci/launch platforms --only arm64", ("programs",)),
    Step(
        "platforms-portable",
        "Real processes on the portable variant",
        "OTTLA=target/debug/ottla .ci/launch platforms --only portable",
        needs=("build",),
    ),
    computing("detection", "The simulator finds injected bugs", "cargo test --workspace --test detection"),
    computing("mutants", "The simulator finds generated mutants", f"cargo mutate --sample 12 --time 20s --jobs 1 {SEEDED}"),
    computing("seeds", "Fresh seeds of the broker and of each subsystem's scenario", '.ci/launch seeds "$SEED"'),
    computing("sweeps", "Fixed seeds with plans of full length", "cargo test --workspace --test sweeps"),
    computing("counted", "Allocations and copies on hot paths", "cargo test --workspace --test counted"),
    computing("fuzz", "Coverage-guided fuzzing of the decoders", ".ci/launch fuzz 60", ("programs",)),
    computing("semver", "Programs that follow an earlier manual still compile", ".ci/launch semver", ("programs",)),
    Step(
        "twin",
        "Responses beside Apache Kafka's, to fresh requests",
        'OTTLA=target/release/ottla .ci/launch twin --seed "$SEED"',
        Sharing.ALONE,
        BOTH,
    ),
    Step(
        "tests",
        "The Rust tests with fresh seeds and their full counts",
        'DEEP_TESTS=1 PROPTEST_RNG_SEED="$SEED" FUZZ_SEED="$SEED" TOPOLOGIES_FROM="$SEED" RUST_TEST_THREADS=4 cargo test --workspace --no-fail-fast',
        Sharing.ALONE,
        ("build",),
        timeout_minutes=90,
    ),
]


def select(names: list[str]) -> list[Step]:
    """Returns the named suites in their order. A name also selects the suites that begin with it and a hyphen."""

    def is_named(suite: Step, name: str) -> bool:
        return f"{suite.name}-".startswith(f"{name.replace('_', '-')}-")

    # The fuzz suite builds its targets, which was once a suite of its own.
    names = ["fuzz" if name == "fuzz-build" else name for name in names]
    if unknown := [name for name in names if not any(is_named(suite, name) for suite in SUITES)]:
        raise ValueError(f"there is no suite {unknown[0]}: choose from {', '.join(suite.name for suite in SUITES)}")
    return [suite for suite in SUITES if any(is_named(suite, name) for name in names)]


def builds_for(suites: list[Step]) -> list[Step]:
    needed = {"programs", *(name for suite in suites for name in suite.needs)}
    return [step for step in BUILDS if step.name in needed]
