"""Measures how soon the archive of a quiet store catches up after an outage. Each request to its storage takes 30 ms.

python3 bench/archive_outage.py --document       takes an hour, and almost no CPU time
python3 bench/archive_outage.py --speedup 10     divides the outage, the pause between writes and --archive-every
"""

import argparse
import contextlib
import os
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path.append(str(ROOT / "tests"))

from lib import page  # noqa: E402 (the path comes first)
from lib.armazem import Armazem  # noqa: E402
from lib.processes import Failed, Processes, wait_until  # noqa: E402
from lib.redis_servers import port_of  # noqa: E402
from support.fake_upstream import FakeUpstream  # noqa: E402
from support.mock_s3 import MockS3, error  # noqa: E402
from support.resp import RespConnection  # noqa: E402

REQUEST_SECONDS = 0.03
OUTAGE_SECONDS = 3600


def seconds_until_archived(server: Armazem) -> float:
    begun = time.monotonic()
    wait_until(lambda: time.monotonic() - begun > server.metric("armazem_archive_lag_seconds"), 600, "the lag", 0.1)
    return time.monotonic() - begun


def measure(server: Armazem, storage: MockS3, speedup: int) -> str:
    seconds_until_archived(server)
    storage.fault = lambda _: error(503, "ServiceUnavailable")
    before, begun = len(storage.objects), time.monotonic()
    with RespConnection(("127.0.0.1", port_of(server).port)) as redis:
        for second in range(1, OUTAGE_SECONDS + 1):
            time.sleep(max(0, begun + second / speedup - time.monotonic()))
            redis("INCR", "count")
    storage.fault = lambda _: time.sleep(REQUEST_SECONDS)
    taken = seconds_until_archived(server)
    return (
        f"After {OUTAGE_SECONDS:,} intervals of {1000 // speedup} ms with one write each, "
        f"the archive had all writes in {taken:.1f} s.\n"
        f"That took {len(storage.objects) - before} uploads of {REQUEST_SECONDS * 1000:.0f} ms each."
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", type=Path, default=page.PROGRAM)
    parser.add_argument("--speedup", type=int, default=1)
    parser.add_argument("--document", action="store_true", help="write the section of bench/RESULTS.md")
    options = parser.parse_args()
    os.environ.update(AWS_ACCESS_KEY_ID="any", AWS_SECRET_ACCESS_KEY="any", AWS_SESSION_TOKEN="")
    storage = MockS3()
    place = ROOT / "build/bench"  # The temporary directory may be in memory.
    place.mkdir(parents=True, exist_ok=True)
    try:
        with (
            tempfile.TemporaryDirectory(prefix="outage-", dir=place) as scratch,
            contextlib.closing(FakeUpstream(storage)) as endpoint,
            Processes(Path(scratch)) as processes,
        ):
            flags = ["--redis-port", "0", "--archive", f"s3://bucket/x?endpoint=http://127.0.0.1:{endpoint.port}"]
            flags += ["--archive-every", f"{1000 // options.speedup}ms"]
            body = measure(Armazem(processes, options.program, Path(scratch, "data"), flags), storage, options.speedup)
    except (Failed, OSError) as failure:
        sys.exit(f"bench: {failure}")
    command = page.command_line("bench/archive_outage.py", sys.argv[1:])
    text = page.section("An outage of the archive", command, body, options.program)
    print(text)
    if options.document:
        page.write(text)


if __name__ == "__main__":
    main()
