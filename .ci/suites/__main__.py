"""Runs suites of the deep run in this working tree, as `.ci/run --deep SUITE...` does in a clone."""

import argparse
import os
from pathlib import Path

parser = argparse.ArgumentParser(prog=".ci/suites", description=__doc__)
parser.add_argument("--all", action="store_true", help="runs every suite, which is the default")
parser.add_argument("--only", nargs="+", default=[], metavar="SUITE", help="runs just these")
parser.add_argument("--seed", metavar="N", help="the suites' seed")
given = parser.parse_args()
run = Path(__file__).resolve().parents[1] / "run"
seed = ["--seed", given.seed] if given.seed else []
os.execvpe("bash", ["bash", str(run), "--deep", *given.only, *seed], {**os.environ, "CI_CHECKOUT": "in-place"})
