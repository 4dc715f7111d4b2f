"""Compares the outputs of generated topologies in Kafka Streams' TopologyTestDriver and in ottla-streams."""

import collections
import contextlib
import dataclasses
import json
import tempfile
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

from support.java import JAVA
from support.json_lines import JsonProcess, NoResponse
from support.processes import Processes

from suites.streams.cases import Case, Record
from suites.streams.cases import inputs as sources
from suites.streams.generate import generate
from suites.streams.inputs import Inputs

type Response = dict[str, Any]
# A case, and its outputs in Java.
type Expectation = tuple[Case, list[Record]]
# Shrinking a case takes Java some seconds.
MOST_SHRUNK = 3
MOST_REJECTED_SHARE = 0.05


class Interpreter(JsonProcess):
    def run(self, case: Case) -> Response:
        """A crash or a hang is a response too, so that its case is shrunk like any other."""
        try:
            return self.ask(dataclasses.asdict(case))
        except NoResponse as failure:
            return {"error": str(failure)}


@contextlib.contextmanager
def java_interpreter(class_path: str) -> Iterator[Interpreter]:
    # On a disk, RocksDB's syncs take two thirds of the time.
    with tempfile.TemporaryDirectory(dir="/dev/shm" if Path("/dev/shm").is_dir() else None) as state:
        command = [*JAVA, "-Dlog4j2.level=OFF", "-cp", class_path, "Interpreter", state]
        with contextlib.closing(Interpreter(command)) as java:
            yield java


def fewer_records(case: Case) -> Iterator[Case]:
    """Leaves out halves, then quarters and so on, beginning at the end."""
    size = len(case.records)
    while size := size // 2:
        for start in reversed(range(0, len(case.records), size)):
            yield Case(case.steps, case.records[:start] + case.records[start + size :])


def shrink(case: Case, differs: Callable[[Case], bool]) -> Case:
    while smaller := next(filter(differs, [*case.with_fewer_steps(), *fewer_records(case)]), None):
        case = smaller
    return case


def until_difference(case: Case, expected: list[Record], response: Response) -> Expectation:
    """Drops the records after the first one whose outputs differ, which takes no further response from Java."""
    if "outputs" not in response:
        return case, expected

    def up_to(outputs: list[Record], last: int) -> list[Record]:
        return [output for output in outputs if output["after"] <= last]

    last = next((n for n in range(len(case.records)) if up_to(expected, n) != up_to(response["outputs"], n)), len(case.records))
    return Case(case.steps, case.records[: last + 1]), up_to(expected, last)


def java_misses_a_sliding_window(case: Case, expected: list[Record], outputs: list[Record]) -> bool:
    """Whether Java only lacks the windows that start 1 ms after a record beyond the grace period: a documented difference."""
    starts = [
        f"@{record['ts'] + 1}/{record['ts'] + 1 + step['sliding_ms']}]"
        for step in case.steps
        if "sliding_ms" in step
        for at, record in enumerate(case.records)
        if any(record["ts"] + step["grace_ms"] < earlier["ts"] for earlier in case.records[:at])
    ]
    shared = [output for output in outputs if output in expected or not (output["key"] or "").endswith(tuple(starts))]
    return shared == expected != outputs


def java_misses_a_deletion(case: Case, expected: list[Record], outputs: list[Record]) -> bool:
    """Whether Java only keeps results of a join by foreign key after one deletion has changed both sides: a documented difference."""
    last = case.records[-1]
    reached: set[str] = set()
    for step in case.steps:
        if reached.intersection(sources(step)) or "from" not in step and step["topic"] == last["topic"]:
            reached.add(step["name"])
    joins = [step for step in case.steps if "foreign_key" in step and step["kind"] == "inner"]
    rows = {(output["topic"], output["key"]): output["value"] for output in expected}

    def is_missed(output: Record) -> bool:
        is_final_tombstone = output["value"] is None and output["after"] == len(case.records) - 1
        return is_final_tombstone and rows.get((output["topic"], output["key"])) is not None

    changes_both_sides = last["value"] is None and any(reached.issuperset(sources(join)) for join in joins)
    return changes_both_sides and [output for output in outputs if not is_missed(output)] == expected != outputs


class Comparison:
    def __init__(self, ours: Interpreter, java: Interpreter | None = None) -> None:
        self.ours = ours
        self.java = java
        self.cases = 0
        self.outputs = 0
        self.different: list[int] = []
        self.cases_by_feature: collections.Counter[str] = collections.Counter()
        self.outputs_by_feature: collections.Counter[str] = collections.Counter()

    def count(self, case: Case, expected: list[Record]) -> None:
        """A feature counts only if an output has passed through it."""
        self.cases += 1
        self.outputs += len(expected)
        by_topic = collections.Counter(output["topic"] for output in expected)
        self.cases_by_feature.update({feature for topic in by_topic for feature in case.features(topic)})
        for topic, outputs in by_topic.items():
            self.outputs_by_feature.update(dict.fromkeys(case.features(topic), outputs))

    def shrunk(self, java: Interpreter, case: Case) -> Expectation:
        def differs(candidate: Case) -> bool:
            theirs = java.run(candidate)
            return "outputs" in theirs and theirs["outputs"] != self.ours.run(candidate).get("outputs")

        case = shrink(case, differs)
        return case, java.run(case)["outputs"]

    def compare(self, number: int, case: Case, expected: list[Record]) -> None:
        response = self.ours.run(case)
        if "would fall behind it: call Stream::repartition" in response.get("error", ""):
            print(f"case {number} is refused, because its lookup cannot be waited for: a documented difference", flush=True)
            return
        self.count(case, expected)
        if response.get("outputs") == expected:
            return
        self.different.append(number)
        if len(self.different) > MOST_SHRUNK:
            return
        case, expected = until_difference(case, expected, response)
        if self.java:
            case, expected = self.shrunk(self.java, case)
        outputs = self.ours.run(case).get("outputs", [])
        for what, is_missed in (("a sliding window", java_misses_a_sliding_window), ("a deletion", java_misses_a_deletion)):
            if is_missed(case, expected, outputs):
                print(f"case {self.different.pop()} is compared only up to {what} that Java misses", flush=True)
                return
        print(f"case {number} differs; `outputs` are Java's:\n{as_line(case, expected, ottla=self.ours.run(case))}", flush=True)

    def conclude(self) -> str:
        print(f"{'feature':<45}{'topologies':>10}{'outputs':>10}")
        for feature, cases in sorted(self.cases_by_feature.items()):
            print(f"{feature:<45}{cases:>10}{self.outputs_by_feature[feature]:>10}")
        assert self.outputs, "there is no output to compare"
        assert not self.different, f"{len(self.different)} of {self.cases} topologies differ: {self.different}"
        return f"{self.cases} topologies with {len(self.cases_by_feature)} features give the same {self.outputs} outputs"


def as_line(case: Case, expected: list[Record], **more: object) -> str:
    return json.dumps({**dataclasses.asdict(case), "outputs": expected, **more}, separators=(",", ":"))


def expectations(java: Interpreter, seed: int, count: int, rejected: list[int]) -> Iterable[Expectation]:
    """Yields `count` cases that Java accepts, and adds the numbers of the others to `rejected`."""
    number = 0
    while number < count + len(rejected):
        case = generate(seed, number)
        response = java.run(case)
        if "outputs" in response:
            yield case, response["outputs"]
        else:
            rejected.append(number)
            print(f"Java rejects a generated case: {response['error']}\n{json.dumps(case.steps)}", flush=True)
            assert len(rejected) <= 1 + MOST_REJECTED_SHARE * count, "Java rejects too many generated cases"
        number += 1


def check(processes: Processes, inputs: Inputs) -> str:
    rejected: list[int] = []
    with contextlib.ExitStack() as stack:
        java = stack.enter_context(java_interpreter(processes.programs.class_path))
        ours = stack.enter_context(contextlib.closing(Interpreter([inputs.examples / "interpret"])))
        comparison = Comparison(ours, java)
        file = stack.enter_context(inputs.save.open("w")) if inputs.save else None
        for number, (case, expected) in enumerate(expectations(java, inputs.seed, inputs.count, rejected), 1):
            if file:
                print(as_line(case, expected), file=file, flush=True)
            comparison.compare(number, case, expected)
    return f"{comparison.conclude()}; Java has rejected {len(rejected)} more"


def replay(interpret: Path, saved: Path) -> str:
    """The number of a case is its line."""
    with contextlib.closing(Interpreter([interpret])) as ours, saved.open() as file:
        comparison = Comparison(ours)
        for number, line in enumerate(map(json.loads, file), 1):
            comparison.compare(number, Case(line["steps"], line["records"]), line["outputs"])
    return comparison.conclude()
