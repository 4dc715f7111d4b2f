"""Tests of the choice of suites."""

import pathlib
import tempfile
import unittest

from .catalog import Suite
from .choice import choose
from .history import History

SUITES = [Suite("always", "", 1, "", always_runs=True), *(Suite(name, "", 2, "") for name in "abc")]


class ChoiceTest(unittest.TestCase):
    def setUp(self):
        self.history = History(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())))

    def required(self, changed=(), seed=0):
        choice = choose(SUITES, self.history, lambda suite, base: (suite.name, base) in changed, "assumed", seed)
        return {suite.name for suite, _ in choice.required}

    def test_every_suite_gets_its_turn_without_any_change(self):
        turns = []
        for run in range(6):
            (name,) = self.required(seed=run * 7) - {"always"}
            self.history.record(name, "commit", at=run + 1)
            turns.append(name)
        self.assertEqual(sorted(turns[:3]), ["a", "b", "c"])
        self.assertEqual(turns[3:], turns[:3])

    def test_changes_count_from_the_last_pass_if_there_is_one(self):
        self.history.record("a", "old", at=1)
        self.history.record("b", "new", at=2)
        self.assertEqual(self.required({("b", "assumed"), ("c", "assumed")}), {"always", "a", "c"})
        self.assertEqual(self.required({("b", "new")}), {"always", "b", "c"})

    def test_a_suite_that_failed_runs_again(self):
        self.history.record("a", "", at=9)
        self.assertEqual(self.required(), {"always", "a", "b"})

    def test_new_machines_take_different_turns(self):
        self.assertEqual(set().union(*(self.required(seed=seed) for seed in range(4))), {"always", "a", "b", "c"})
