"""The Python package as the wheel installs it. `.ci/suites/packages` runs these tests in an environment that is not activated."""

import os
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

import pytest
from ottla import Cluster, Error, FaultNotApplied, FaultRefused, find_program

pytest_plugins = ["pytester"]

NEVER_FIRES = "after 7 end-txn, kill node 1"


def run(cluster, *arguments, records=""):
    command = [sys.executable, "-m", "ottla", *arguments, "-b", cluster.bootstrap]
    return subprocess.run(command, input=records, stdout=subprocess.PIPE, text=True, check=True, timeout=120).stdout


def test_a_lost_response_repeats_no_record(ottla):
    assert [fault.state for fault in ottla.fault("lose next produce response")] == ["waiting"]
    run(ottla, "produce", "orders", records="one\n")
    assert [fault.state for fault in ottla.faults()] == ["applied"]
    assert run(ottla, "consume", "orders") == "one\n"


def test_a_refused_fault_raises_with_the_message(ottla):
    with pytest.raises(FaultRefused, match="kil"):
        ottla.fault("kil node 1")
    ottla.fault("kill node 1")
    with pytest.raises(FaultRefused, match="node 1"):
        ottla.fault("kill node 1")


def test_the_program_is_the_wheels_unless_the_variable_names_one(monkeypatch):
    monkeypatch.setenv("PATH", "")
    assert find_program() == Path(sys.prefix, "bin/ottla")
    monkeypatch.setenv("OTTLA", "/nowhere/ottla")
    with pytest.raises(Error, match="OTTLA is '/nowhere/ottla'"):
        Cluster()


def test_a_cluster_that_cannot_start_says_why():
    with pytest.raises(Error, match="(?s)did not start.*--nodes"):
        Cluster(nodes=6)


def test_a_fault_that_never_fired_raises_unless_the_block_has():
    with pytest.raises(FaultNotApplied, match=NEVER_FIRES), Cluster() as cluster:
        cluster.fault(NEVER_FIRES)
    assert not cluster.directory.exists()
    with pytest.raises(ZeroDivisionError), Cluster() as cluster:
        cluster.fault(NEVER_FIRES)
        raise ZeroDivisionError
    assert not cluster.directory.exists()


def test_a_proxy_in_the_environment_is_not_used(ottla, monkeypatch):
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{refusing.getsockname()[1]}")
        monkeypatch.setenv("no_proxy", "")
        assert ottla.faults() == []


def test_a_forked_child_neither_ends_the_cluster_nor_keeps_it():
    with Cluster() as cluster:
        if (child := os.fork()) == 0:
            try:
                cluster.stop()
                os.kill(os.getpid(), signal.SIGSTOP)
            finally:
                os._exit(0)
        try:
            assert os.WIFSTOPPED(os.waitpid(child, os.WUNTRACED)[1])
            assert cluster.faults() == []
            cluster.stop()
            assert not cluster.directory.exists()
        finally:
            os.kill(child, signal.SIGKILL)
            os.waitpid(child, 0)


def test_a_killed_test_process_leaves_nothing():
    script = "import ottla; cluster = ottla.Cluster(); print(cluster.directory, flush=True); input()"
    with subprocess.Popen([sys.executable, "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as parent:
        directory = Path(parent.stdout.readline().strip())
        assert directory.is_absolute() and directory.is_dir()
        parent.kill()
    deadline = time.monotonic() + 60
    while directory.exists():
        assert time.monotonic() < deadline
        time.sleep(0.05)


@pytest.mark.parametrize("options", [[], ["--numprocesses=2"]], ids=["alone", "xdist"])
def test_reports_show_the_faults(pytester, options):
    pytester.makepyfile(f"""
        import pytest

        def test_never_fires(ottla):
            ottla.fault("{NEVER_FIRES}")

        def test_fails(ottla):
            ottla.fault("pause node 1")
            ottla.fault("after 9 produce, resume node 1")
            assert False

        def test_skips(ottla):
            ottla.fault("{NEVER_FIRES}")
            pytest.skip()

        def test_hits_nothing(ottla):
            ottla.fault("delay produce on ordrs by 2s")

        @pytest.mark.xfail(strict=True)
        def test_fails_without_its_fault(ottla):
            ottla.fault("{NEVER_FIRES}")
            assert False

        @pytest.mark.xfail(strict=True)
        def test_fails_as_expected(ottla):
            ottla.fault("pause node 1; delay produce by 2s if any")
            assert False

        @pytest.mark.ottla(node=3)
        def test_misspelled(ottla):
            pass

        def test_passes(ottla):
            assert ottla.faults() == []
    """)
    result = pytester.runpytest_subprocess("--strict-markers", *options)
    result.assert_outcomes(passed=1, failed=4, skipped=1, xfailed=1, errors=1)
    result.stdout.fnmatch_lines(["a fault never fired*", f"{NEVER_FIRES}  # waiting*"], consecutive=True)
    result.stdout.fnmatch_lines(["*_ test_fails _*", "*- Ottla faults -*", "pause node 1  # applied: *", "*- Ottla stderr -*"])
    result.stdout.fnmatch_lines(["the marker takes only *, not node"])


def test_markers_and_the_option_choose_the_cluster(pytester):
    pytester.makepyfile("""
        import json
        import subprocess
        import pytest
        from ottla import find_program

        pytestmark = pytest.mark.ottla(nodes=3, settings={"num.partitions": 4})

        @pytest.mark.ottla(nodes=2, settings={"auto.create.topics.enable": False}, chaos=None)
        def test_merged(ottla):
            assert len(ottla.bootstrap.split(",")) == 2
            shown = subprocess.check_output([find_program(), "cluster", "config", "-o", "json", "-b", ottla.bootstrap])
            values = {row["name"]: row["value"] for row in json.loads(shown)}
            assert (values["num.partitions"], values["auto.create.topics.enable"]) == ("4", "false")

        def test_fails(ottla):
            assert len(ottla.bootstrap.split(",")) != 3
    """)
    result = pytester.runpytest_subprocess("--ottla-chaos=7")
    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines(["*_ test_fails _*", "*Ottla faults, with chaos seed 7*"])


@pytest.mark.parametrize("workers", [[], ["-n2"]])
def test_chaos_reaches_a_shared_cluster_or_fails_the_run(pytester, workers):
    pytester.makeini("[pytest]\nottla_nodes = 2")
    pytester.makepyfile("""
        import time

        def test_shared(ottla_session):
            assert len(ottla_session.bootstrap.split(",")) == 2
            while not any(fault.node for fault in ottla_session.faults()):
                time.sleep(0.1)

        def test_without_cluster():
            assert time.time()
    """)
    result = pytester.runpytest_subprocess("--ottla-chaos=7", *workers, timeout=120)
    assert result.ret == 0 and "hit 1 of 1 clusters" in result.stdout.str()
    result = pytester.runpytest_subprocess("--ottla-chaos=7", "-k", "without_cluster", *workers)
    assert result.ret == 1 and "no fault was injected" in result.stdout.str()


def test_a_fixed_port_is_used_or_refused():
    # The socket keeps the port from other programs, but lets the cluster listen there.
    with socket.socket() as reserved:
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        port = reserved.getsockname()[1]
        with Cluster(port=port) as cluster:
            assert cluster.bootstrap == f"127.0.0.1:{port}"
            with pytest.raises(Error, match="Choose another --port"):
                Cluster(port=port)
