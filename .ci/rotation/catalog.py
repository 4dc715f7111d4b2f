"""The suites, and the files that each one tests."""

from __future__ import annotations

import dataclasses


@dataclasses.dataclass(frozen=True)
class Suite:
    name: str
    # For bash. SEED is set.
    command: str
    # How long it takes beside two others on two cores.
    minutes: int
    # The files and folders that it tests end to end. A change there makes it due.
    paths: str
    always_runs: bool = False
    # It only computes, so at a low priority it can use the time in which the others wait for real processes.
    is_background: bool = False


# What the suites that start real processes share.
SUPPORT = ".ci/support .ci/provide .ci/install"
# What the registry, the console, the mirror and Connect run on.
SERVICE = f"{SUPPORT} net/client net/http broker/ottla/src/cli/service"

SUITES = [
    Suite(
        "interop",
        "OTTLA=target/release/ottla bash .ci/interop",
        7,
        ".ci/interop .ci/cluster.py .ci/groups.py .ci/GroupMember.java .ci/hosts.py broker/src broker/ottla/src core/src core/base net/src",
        always_runs=True,
    ),
    Suite(
        "twin",
        'bash .ci/twin --seed "$SEED" && target/debug/twin --authorization --requests 20 --seed "$SEED"',
        4,
        ".ci/twin chaos/twin",
        always_runs=True,
    ),
    Suite("fuzz-build", "bash .ci/fuzz --build", 2, ".ci/fuzz net/fuzz", always_runs=True),
    Suite("power", "bash .ci/power", 2, ".ci/power", always_runs=True),
    Suite(
        "benchmark",
        "target/debug/ottla-compare --ottla target/release/ottla --only fetch,lines --rounds 1 --warm-up 0",
        3,
        "broker/compare",
        always_runs=True,
    ),
    Suite(
        "exactly-once",
        "python3 .ci/exactly-once --rows 6000 --kills 3",
        3,
        f"{SUPPORT} .ci/exactly-once .ci/eos core/src/transaction broker/src/coordinators",
    ),
    Suite(
        "upgrade",
        "bash .ci/upgrade",
        4,
        f"{SUPPORT} .ci/upgrade core/src/log core/src/controller/records.rs core/src/controller/version.rs broker/src/quorum",
    ),
    Suite(
        "security",
        "python3 .ci/security",
        2,
        f"{SUPPORT} .ci/security .ci/secure net/security net/http core/src/acl core/src/quota broker/src/security "
        "broker/src/server broker/src/handlers",
    ),
    Suite(
        "registry",
        "python3 .ci/registry",
        2,
        f"{SERVICE} .ci/registry .ci/serdes broker/registry broker/ottla/src/cli/registry core/schema net/access net/serde",
    ),
    Suite(
        "clusters",
        "python3 .ci/clusters",
        5,
        f"{SERVICE} .ci/clusters .ci/copying broker/mirror broker/ottla/src/cli/mirror.rs broker/ottla/src/cli/link "
        "broker/src/links core/src/link",
    ),
    Suite(
        "console",
        "python3 .ci/console",
        4,
        f"{SERVICE} .ci/console .ci/browsing broker/console broker/ottla/src/cli/console net/admin",
    ),
    Suite(
        "connect",
        "python3 .ci/connect",
        7,
        f"{SERVICE} .ci/connect .ci/connecting broker/connect broker/ottla/src/cli/connectors net/access net/input",
    ),
    Suite(
        "streams",
        "python3 .ci/streams",
        4,
        f"{SUPPORT} .ci/streams .ci/streaming net/client net/streams core/src/group/streams",
    ),
    Suite(
        "queues",
        'python3 .ci/queues --seed "$SEED"',
        2,
        f"{SUPPORT} .ci/queues .ci/queueing core/src/share broker/src/queues broker/src/handlers/share broker/src/coordinators "
        "net/client/src/share net/client/examples/flights_worker.rs",
    ),
    Suite(
        "tiered",
        'python3 .ci/tiered --seed "$SEED"',
        2,
        f"{SUPPORT} .ci/tiered .ci/tiering .ci/connecting/workers.py core/src/remote net/objects broker/src/remote "
        "broker/src/backup broker/src/node/restore broker/ottla/src/cli/restore broker/connect/src/connectors/s3",
    ),
    Suite(
        "kubernetes",
        "python3 .ci/kubernetes",
        6,
        f"{SUPPORT} .ci/kubernetes .ci/deploying broker/chart broker/ottla/package.py docs/operations/kubernetes.md "
        "docs/reference/configuration.md broker/ottla/src/cli/apply broker/ottla/src/cli/can_stop.rs "
        "broker/ottla/src/cli/cgroup.rs broker/ottla/src/cli/kubernetes.rs broker/ottla/src/cli/scale.rs "
        "broker/ottla/src/cli/generate broker/src/quorum broker/src/server/catching_up.rs net/admin net/src/env/names.rs",
    ),
    Suite(
        "testing",
        "python3 .ci/testing",
        3,
        f"{SUPPORT} .ci/testing .ci/testing_cases broker/testing broker/check chaos/check broker/ottla/src/cli/test* "
        "broker/ottla/src/cli/check* docs/guides/testing.md docs/guides/testing-fixtures.md",
    ),
    Suite("avro-pairs", "python3 .ci/avro-pairs", 1, f"{SUPPORT} .ci/avro-pairs .ci/pairs core/schema/src"),
    Suite("tools", "python3 .ci/tools", 6, f"{SUPPORT} .ci/tools broker/src/handlers"),
    Suite(
        "packages",
        "bash .ci/packages target/release/ottla",
        3,
        f"{SUPPORT} .ci/packages Cargo.toml Cargo.lock broker/ottla/Cargo.toml broker/ottla/build.rs broker/ottla/package.py "
        "broker/ottla/container.sh broker/ottla/src/cli/generate broker/ottla/src/cli/chaos.rs broker/testing/python "
        "broker/testing/src chaos/src/cli/identity.rs",
    ),
    Suite(
        "fuzz",
        "bash .ci/fuzz 20",
        4,
        ".ci/fuzz net/fuzz net/schema net/codegen net/src/wire.rs core/base/src/record",
        is_background=True,
    ),
    Suite(
        "detection",
        "cargo test --workspace --test detection",
        15,
        "chaos/tests/detection.rs chaos/src/mutants chaos/src/report chaos/check chaos/plan chaos/run chaos/scenarios sim",
        is_background=True,
    ),
]

# The files that only the steps of .ci/run check, by step.
STEPS = {
    # Benchmarks give figures and no verdict, so they are only compiled or type-checked. .ci/failover is too slow for CI.
    "lints": ".ci/run .ci/checkout .ci/scripts .ci/suites .ci/rotation .ci/*-benchmark .ci/failover */benches/* net/beside",
    "tests": "*/tests/* docs broker/harness broker/testing/fixture chaos/src chaos/model chaos/rehearsal chaos/examples "
    "chaos/build.rs",
}
