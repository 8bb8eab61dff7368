"""A full disk: writes are refused in words, reads go on, room makes writes work again without a restart."""
import os

import pytest

from support.checks import assert_problem, problem_slug
from support.small_disk import small_disk
from support.wait import until

DISK_MIB = 48
BALLAST_BYTES = 20 * 1024 * 1024
VALUE_BYTES = 128 * 1024
WRITES_MAX = 2 * DISK_MIB * 1024 * 1024 // VALUE_BYTES


@pytest.fixture
def disk(owns_process, tmp_path):
    with small_disk(tmp_path, DISK_MIB * 1024) as made:
        yield made


def fill(client, written, unknown, randbytes):
    """Writes until refused for certain; gives the refusal. Random bytes, so that no compression makes room.
    A write that meets the end of the disk itself may be answered 504: then it is there wholly or not at all."""
    for number in range(WRITES_MAX):
        name, value = f"fill-{number}", randbytes(VALUE_BYTES)
        answer = client.put(name, value)
        if answer.status == 504:
            assert_problem(answer, 504, "outcome-unknown")
            unknown[name] = value
        elif answer.status == 201:
            written[name] = value
        else:
            return answer
    raise AssertionError(f"{len(written)} values of {VALUE_BYTES} bytes went onto a disk of {DISK_MIB} MiB, {len(unknown)} unknown")


def assert_all_there(client, written):
    for name, value in written.items():
        got = client.get_raw(name)
        assert got.status == 200 and got.body == value, f"{name}: {got.status}"


def assert_whole_or_absent(client, unknown):
    for name, value in unknown.items():
        got = client.get_raw(name)
        assert got.status == 404 or got.body == value, f"{name}: {got.status}, {len(got.body)} bytes"


def test_disk_full_and_room_again(disk, start_server, make_client, seeded):
    ballast = disk.seen / "ballast"
    ballast.write_bytes(b"\0" * BALLAST_BYTES)
    (disk.seen / "data").mkdir()
    server = start_server("--store-reserve", "4MiB", data=disk.folder / "data", prefix=disk.enter)
    client = make_client(server)

    written, unknown = {}, {}
    refusal = fill(client, written, unknown, seeded.randbytes)
    assert written, f"nothing could be written at all: {refusal!r}"
    assert_problem(refusal, 503, "store-full", "store-unavailable")
    usage = os.statvfs(disk.seen)
    print(f"refused with {problem_slug(refusal)} after {len(written)} values and {len(unknown)} unknown, {usage.f_bavail * usage.f_frsize} bytes free")

    # A checkpoint frees the log's copy of the last values, so a few more may fit.
    refused = []
    for number in range(len(written)):
        name, value = f"late-{number}", seeded.randbytes(VALUE_BYTES)
        answer = client.put(name, value)
        if answer.status == 201:
            written[name] = value
        else:
            assert_problem(answer, 503, "store-full", "store-unavailable")
            refused.append(name)
    assert refused

    # Reads go on, and a refused write leaves nothing behind.
    assert_all_there(client, written)
    assert_whole_or_absent(client, unknown)
    assert {client.get(name).status for name in refused} == {404}
    assert client.request("GET", "/health/live").status == 200

    ballast.unlink()
    until(lambda: client.put("after", b"room again").status in (200, 201), 60, "writes succeed again without a restart", every=0.1)
    more = {f"more-{number}": seeded.randbytes(VALUE_BYTES) for number in range(20)}
    for name, value in more.items():
        assert client.put(name, value).status == 201
    written |= more
    assert_all_there(client, written)
    assert {client.get(name).status for name in refused} == {404}

    client.close()
    server.kill()
    server.restart()
    client = make_client(server)
    assert_all_there(client, written)
    assert_whole_or_absent(client, unknown)
    assert client.get_raw("after").body == b"room again"


@pytest.mark.slow
def test_start_on_a_full_disk(disk, start_server, make_client):
    """After a stop the disk fills up from elsewhere: the data must still be readable."""
    (disk.seen / "data").mkdir()
    server = start_server("--store-reserve", "4MiB", data=disk.folder / "data", prefix=disk.enter)
    client = make_client(server)
    assert client.put("kept", b"value").status == 201
    client.close()
    server.stop()
    with open(disk.seen / "ballast", "wb") as ballast:
        try:
            while True:
                ballast.write(b"\0" * 65536)
                ballast.flush()
        except OSError:
            pass  # full
    client = make_client(server.restart())
    assert client.get_raw("kept").body == b"value"
    assert_problem(client.put("refused", b"x"), 503, "store-full")
    client.close()
    server.stop()
    (disk.seen / "ballast").unlink()
    server.restart()
    assert make_client(server).get_raw("kept").body == b"value"
