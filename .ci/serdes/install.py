"""Installs the clients. Each function returns its client's command, and reuses what is in `work`."""

import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent


def python(work: Path) -> list[str]:
    program = work / "venv/bin/python"
    if not program.exists():
        subprocess.run([sys.executable, "-m", "venv", work / "venv"], check=True)
    options = ["--quiet", "--disable-pip-version-check", "--no-compile"]
    subprocess.run([program, "-m", "pip", "install", *options, "-r", HERE / "requirements.txt"], check=True)
    return [str(program), str(HERE / "confluent.py")]


def npm(work: Path) -> list[str]:
    shutil.copy(HERE / "package.json", work)
    options = ["--loglevel=error", "--no-audit", "--no-fund", "--ignore-scripts"]
    subprocess.run(["npm", "install", *options], cwd=work, stdout=subprocess.DEVNULL, check=True)
    return ["node", str(shutil.copy(HERE / "schemaregistry.cjs", work))]


def go(work: Path) -> list[str]:
    subprocess.run(["go", "build", "-buildvcs=false", "-o", work / "franz-go", "."], cwd=HERE, check=True)
    return [str(work / "franz-go")]


INSTALLERS = {"python": python, "npm": npm, "go": go}
