"""A private network with a namespace for each node. It disappears with the last of its processes."""

import ctypes
import subprocess
from pathlib import Path

from support.skips import skip_suite

HOSTS = {1: "10.0.0.1", 2: "10.0.0.2", 3: "10.0.0.3"}
CLONE_NEWNS = 0x20000
CLONE_NEWNET = 0x40000000


def run(command: str) -> None:
    subprocess.run(command.split(), check=True)


def inside(node: int) -> list[str]:
    """The start of a command that runs on a node."""
    return ["ip", "netns", "exec", f"node{node}"]


def create() -> None:
    """Moves this process to the network. It reaches nothing else afterwards."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWNET) != 0:
        skip_suite("network namespaces need root")
    Path("/run/netns").mkdir(exist_ok=True)
    run("mount --make-rprivate /")
    run("mount -t tmpfs none /run/netns")
    run("ip link add switch address 02:00:00:00:00:01 type bridge")
    run("ip address add 10.0.0.254/24 dev switch")
    run("ip link set switch up")
    for node, host in HOSTS.items():
        run(f"ip netns add node{node}")
        run(f"ip link add port{node} type veth peer name eth0 netns node{node}")
        run(f"ip link set port{node} master switch up")
        for command in (f"address add {host}/24 dev eth0", "link set eth0 up", "link set lo up"):
            run(f"ip -n node{node} {command}")


def drop(*matches: str) -> None:
    """From now on, exactly the packets that meet one of these nftables expressions are lost on arrival."""
    rules = "".join(f'iifname != "lo" {match} drop; ' for match in matches)
    script = f"flush ruleset\ntable ip faults {{ chain input {{ type filter hook input priority 0; {rules}}}; }}\n"
    for prefix in ([], *map(inside, HOSTS)):
        subprocess.run([*prefix, "nft", "-f", "-"], input=script, text=True, check=True)
