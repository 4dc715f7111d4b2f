"""Asks Confluent's checker."""

import shutil
import subprocess
from pathlib import Path

import nodes

from pairs.generate import Pair

HERE = Path(__file__).resolve().parent
COLUMNS = ("BACKWARD", "FORWARD", "stored", "normalized")


def answers(pairs: list[Pair], work: Path) -> dict[str, list[str]]:
    """Returns the columns that Verdicts.java prints."""
    if not (work / "libs").exists():
        shutil.copy(HERE / "pom.xml", work)
        copy = ["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=libs"]
        assert any(subprocess.run(copy, cwd=work, check=False).returncode == 0 for _ in range(3)), "Maven fetches no jars"
    command = [*nodes.JAVA, "-cp", f"{work}/libs/*", str(HERE / "Verdicts.java")]
    questions = "".join(f"{pair.old}\t{pair.new}\n" for pair in pairs)
    rows = [line.split("\t") for line in subprocess.check_output(command, input=questions, encoding="utf-8").splitlines()]
    assert len(rows) == len(pairs), f"Confluent's checker answers {len(rows)} of {len(pairs)} pairs"
    return {name: [row[n] for row in rows] for n, name in enumerate(COLUMNS)}
