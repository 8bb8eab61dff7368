"""The log of a running server stays within its bound, however much is written."""

import random

from support.resp_checks import REDIS_PORT, Connect, MiB, Start
from support.wait import until

LOG_BYTES_MAX = 256 * MiB


def test_old_files_of_the_log_go(start_server: Start, connect_redis: Connect, seeded: random.Random) -> None:
    server = start_server(*REDIS_PORT)
    redis = connect_redis(server)
    for _ in range((LOG_BYTES_MAX + 64 * MiB) // MiB):
        assert redis("SET", "k", seeded.randbytes(MiB)) == "OK"

    def is_bounded() -> bool:
        try:
            return sum(file.stat().st_size for file in server.data.glob("*.wal")) <= LOG_BYTES_MAX
        except FileNotFoundError:
            return False

    until(is_bounded, 60, "the oldest files are gone")
