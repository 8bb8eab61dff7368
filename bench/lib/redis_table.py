"""The table that compares servers of the Redis protocol. The first server is ours."""

from typing import Any

from lib import rounds

Results = dict[str, dict[str, Any]]


def markdown(head: list[str], rows: list[list[str]]) -> str:
    return "\n".join(f"| {' | '.join(line)} |" for line in [head, ["---"] * len(head), *rows])


def ratio_cell(results: Results, name: str, other: str) -> str:
    return "{median:.2f} ({min:.2f} to {max:.2f})".format(**rounds.ratio(results, name, other))


def table(rows: dict[str, Results]) -> str:
    names = list(next(iter(rows.values())))
    ours, peers = names[0], [name for name in names[1:] if name != "Kvrocks"]
    head = ["per second (server's CPU each)", *names, *(f"relative to {peer} (range)" for peer in peers)]
    lines = []
    for label, results in rows.items():
        cells = [label]
        for one in results.values():
            cpu = f" ({one['server_cpu_us']['median']:.1f} µs)" if "server_cpu_us" in one else ""
            cells.append(f"{one['per_second']['median']:,.0f}{cpu}")
        lines.append(cells + [ratio_cell(results, ours, peer) for peer in peers])
    return markdown(head, lines)
