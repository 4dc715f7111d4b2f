"""What the rotation asks of git."""

from __future__ import annotations

import subprocess


def git(*arguments: str) -> str:
    """Returns what git prints, or nothing if it fails."""
    done = subprocess.run(["git", *arguments], capture_output=True, text=True, check=False)
    return done.stdout.strip() if done.returncode == 0 else ""


def files(paths: str) -> set[str]:
    """The tracked files that these paths and patterns name."""
    return set(git("ls-files", "--", *paths.split()).splitlines())


def has_changed(paths: str, base: str) -> bool:
    """Without a base that git knows, as in a shallow clone, everything counts as changed."""
    diff = ["git", "diff", "--quiet", base, "--", *paths.split()]
    return not base or subprocess.run(diff, stderr=subprocess.DEVNULL, check=False).returncode != 0


def clean_commit() -> str:
    """The commit that the working tree equals, or nothing if it has changes."""
    return "" if git("status", "--porcelain") else git("rev-parse", "HEAD")


def assumed_base() -> str:
    """Where the work under test probably began: at the upstream branch, or else four hours before the last commit."""
    upstream = git("merge-base", "HEAD", "@{upstream}")
    if upstream and upstream != git("rev-parse", "HEAD"):
        return upstream
    last = int(git("log", "-1", "--format=%ct") or 0)
    return git("rev-list", "-1", f"--before={last - 4 * 3600}", "HEAD")
