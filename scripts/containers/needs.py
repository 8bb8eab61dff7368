"""What the system needs of Docker's machine. With Docker Desktop, this is its virtual machine and not the host."""

from __future__ import annotations

GIB = 2**30
# compose.yaml gives some services two CPUs, and Docker refuses a limit above the number that it has.
CPUS_MIN = 2
# docs/cluster/containers.md explains these figures.
MEMORY_GIB_MIN = {"postgres": 3, "patroni": 3, "cockroach": 6}
# The kernel keeps some of a machine's memory and does not report it.
REPORTED_SHARE_MIN = 0.9


def shortage(cpus: int, memory_bytes: int, store: str) -> str | None:
    """One sentence with the cause and the remedy, or None if the machine is large enough."""
    remedy = "give its machine more (in Docker Desktop: Settings, Resources), or"
    single = "run one server as README.md shows"
    if cpus < CPUS_MIN:
        return f"Docker has {cpus} CPU and the system needs {CPUS_MIN}; {remedy} {single}."

    def fits(name: str) -> bool:
        return memory_bytes >= MEMORY_GIB_MIN[name] * GIB * REPORTED_SHARE_MIN

    if fits(store):
        return None
    other = f"use --store patroni, which needs {MEMORY_GIB_MIN['patroni']} GiB" if fits("patroni") else single
    return (
        f"Docker has {memory_bytes / GIB:.1f} GiB of memory and the system needs {MEMORY_GIB_MIN[store]} GiB "
        f"with --store {store}; {remedy} {other}."
    )
