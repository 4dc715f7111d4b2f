"""The runner with small shell commands as its steps, and the completeness of its lists of steps."""

import contextlib
import io
import itertools
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from support.paths import ROOT

from runner import __main__ as main
from runner import deep, gate, report, schedule
from runner.job import Job
from runner.progress import Progress, source_id
from runner.step import Result, Sharing, Step, Verdict


class WithFolder(unittest.TestCase):
    def setUp(self):
        self.folder = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)


class Running(WithFolder):
    def run_steps(self, *steps, ended=lambda *_: None):
        with contextlib.redirect_stdout(io.TextIOWrapper(io.BytesIO())):
            return schedule.run(steps, lambda step: Job(step, self.folder / "logs", {"HERE": str(self.folder)}), ended)

    def test_a_failure_runs_once_keeps_its_files_and_stops_only_what_needs_it(self):
        results = self.run_steps(
            Step("bad", "", 'echo "$TMPDIR" >>"$HERE/runs"; touch "$TMPDIR/data"; echo the cause; exit 3'),
            Step("dependent", "", 'touch "$HERE/started"', needs=("bad",)),
            Step("good", "", "true"),
        )
        (temporary,) = (self.folder / "runs").read_text().split()
        self.addCleanup(shutil.rmtree, temporary)
        verdicts = {name: result.verdict for name, result in results.items()}
        self.assertEqual(verdicts, {"bad": Verdict.FAILED, "dependent": Verdict.SKIPPED, "good": Verdict.PASSED})
        self.assertTrue(Path(temporary, "data").exists())
        self.assertFalse((self.folder / "started").exists())
        (log,) = (self.folder / "logs").iterdir()
        self.assertEqual(str(log), results["bad"].log)
        self.assertIn("the cause", log.read_text())

    def test_what_could_not_run_is_in_the_summary(self):
        steps = [Step("whole", "", "echo no loop device; exit 77"), Step("part", "", "echo 'SKIPPED: hosts: not root'")]
        lines = report.summary(steps, self.run_steps(*steps), 0).splitlines()
        expected = ["SKIPPED in whole: no loop device", "SKIPPED in part: hosts: not root", "1 passed, 0 failed, 2 skipped"]
        self.assertEqual(lines[-3:], expected)

    def test_an_interruption_lets_steps_clean_up_and_keeps_their_logs_but_no_result(self):
        ended = []

        def interrupt(step, _):
            ended.append(step.name)
            raise KeyboardInterrupt

        cleanup = """trap 'sleep 0.3; rmdir "$TMPDIR"; echo cleaned up' EXIT"""
        server = """sh -c 'echo $$ >"$HERE/new"; mv "$HERE/new" "$HERE/pid"; exec sleep 1000'"""
        long = Step("long", "", f"{cleanup}; {server} & wait")
        with self.assertRaises(KeyboardInterrupt):
            self.run_steps(long, Step("short", "", 'until [ -e "$HERE/pid" ]; do sleep 0.05; done'), ended=interrupt)
        self.assertEqual(ended, ["short"])
        # A process that has ended has no program, even before it is reaped.
        self.assertFalse(Path("/proc", (self.folder / "pid").read_text().strip(), "exe").exists())
        (log,) = (self.folder / "logs").iterdir()
        self.assertIn("cleaned up", log.read_text())

    def test_nothing_runs_beside_a_step_that_runs_alone(self):
        alone, shared = Step("alone", "", "", Sharing.ALONE), Step("shared", "", "")
        self.assertFalse(schedule.has_room(alone, [shared]))
        self.assertFalse(schedule.has_room(shared, [alone]))
        self.assertTrue(schedule.has_room(shared, [shared, shared]))
        self.assertFalse(schedule.has_room(shared, [shared] * 3))


class Resuming(WithFolder):
    def test_results_belong_to_one_source_and_one_seed(self):
        file = self.folder / "progress.json"
        first = Progress(file, "a", None)
        first.record("one", Result(Verdict.PASSED, 1, 2, ("a check",)))
        first.record("two", Result(Verdict.FAILED, log="two.log"))
        resumed = Progress(file, "a", None)
        self.assertEqual((resumed.seed, resumed.results), (first.seed, first.results))
        self.assertEqual(resumed.remaining(["one", "two", "three"]), ["three"])
        self.assertEqual(Progress(file, "b", None).results, {})
        self.assertEqual(Progress(file, "a", first.seed + 1).results, {})

    def deep_run(self, *names, seed=None, failing=(), until=None):
        """Returns whether the run passes, its seed and the suites that it starts. It is interrupted before `until`."""
        seeds, results = [], {}

        def run(steps, seed, ended):
            seeds.append(seed)
            for step in steps:
                if step.name == until:
                    raise KeyboardInterrupt
                results[step.name] = Result(Verdict.FAILED if step.name in failing else Verdict.PASSED)
                ended(step, results[step.name])
            return results

        has_passed = None
        patched = mock.patch.multiple(main, run=run, PROGRESS=self.folder / "progress.json", source_id=lambda _: "a")
        with patched, contextlib.redirect_stdout(io.StringIO()), contextlib.suppress(KeyboardInterrupt):
            has_passed = main.run_deep(list(names), seed)
        return has_passed, seeds[0], [suite.name for suite in deep.SUITES if suite.name in results]

    def test_named_suites_do_not_erase_the_failure_of_an_interrupted_run(self):
        self.deep_run(seed=1, failing=["connect"], until="twin")
        self.deep_run("connect", seed=5)
        self.deep_run("connect")
        self.deep_run("twin", "tests", seed=1)
        self.assertEqual(self.deep_run(), (False, 1, []))

    def test_a_suite_that_is_repeated_with_its_seed_replaces_its_failure(self):
        self.deep_run(seed=1, failing=["connect"], until="twin")
        self.deep_run("connect", seed=1)
        self.assertEqual(self.deep_run(), (True, 1, ["twin", "tests"]))

    def test_each_run_has_a_new_seed(self):
        with mock.patch("secrets.randbelow", side_effect=itertools.count()):
            seeds = [self.deep_run(*names)[1] for names in (["seeds"], ["seeds"], [], [], ["seeds"])]
        self.assertEqual(len(set(seeds)), 5)

    def test_the_source_is_the_contents_and_not_the_commit(self):
        def after(command):
            identity = 'git() { command git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false "$@"; }'
            subprocess.run(["bash", "-ec", f"{identity}; {command}"], cwd=self.folder, check=True, capture_output=True)
            return source_id(self.folder)

        first = after("git init; echo 1 >file; git add file; git commit -m one")
        self.assertEqual(after("git commit --amend -m reworded"), first)
        self.assertEqual(len({first, after("echo 2 >file"), after("echo 1 >new"), after("echo 2 >new")}), 4)


class Lists(unittest.TestCase):
    def test_the_deep_run_has_every_suite(self):
        folders = {path.parent.name for entry in ("run", "__main__.py") for path in ROOT.glob(f".ci/suites/*/{entry}")}
        started = {name for step in deep.SUITES for name in re.findall(r"\.ci/launch (\S+)", step.command)}
        self.assertEqual({name.replace("-", "_") for name in started}, folders)

    def test_every_suite_that_takes_a_seed_gets_that_of_the_run(self):
        unseeded = []
        for step in deep.SUITES:
            for name in re.findall(r"\.ci/launch (\S+)", step.command):
                entries = [ROOT / ".ci/suites" / name.replace("-", "_") / entry for entry in ("run", "__main__.py")]
                text = "".join(entry.read_text() for entry in entries if entry.exists())
                if re.search(r'add_argument\("--seed"|usage: .*--seed', text) and "$SEED" not in step.command:
                    unseeded.append(name)
        self.assertEqual(unseeded, [])

    def test_the_deep_run_has_every_test_program_that_cargo_leaves_out(self):
        manifests = subprocess.check_output(["git", "ls-files", "*Cargo.toml"], cwd=ROOT, text=True).split()
        text = "".join((ROOT / manifest).read_text() for manifest in manifests)
        names = re.findall(r'\[\[test]]\nname = "(\w+)"\n(?:test = false|required-features = \["references"])', text)
        self.assertIn("detection", names)
        commands = "".join(step.command for step in deep.SUITES) + (ROOT / ".ci/suites/references/run").read_text()
        self.assertEqual([name for name in names if f"--test {name}" not in commands], [])

    def test_a_step_comes_after_those_that_it_needs(self):
        for steps in (gate.BUILDS + gate.CHECKS, deep.BUILDS + deep.SUITES):
            names = [step.name for step in steps]
            self.assertEqual(len(set(names)), len(names))
            for at, step in enumerate(steps):
                self.assertLessEqual(set(step.needs), set(names[:at]), step.name)

    def test_a_name_selects_its_suites_and_their_builds(self):
        suites = deep.select(["upgrade"])
        self.assertEqual([suite.name for suite in suites], [f"upgrade-{commit}" for commit in deep.EARLIER])
        self.assertEqual([step.name for step in deep.builds_for(deep.select(["seeds"]))], ["programs", "build"])
        with self.assertRaisesRegex(ValueError, "there is no suite upgrad:"):
            deep.select(["upgrad"])
