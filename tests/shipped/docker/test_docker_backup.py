"""./start.sh --docker --backup and --restore. tests/cluster/e2e has more kinds of damage, for the checks that both
share."""

import contextlib
import os
import time
import uuid

import pytest

from docker_stack import run_script
from support.client import Client
from support.scratch import scratch_directory

STRONG = {"Cache-Control": "no-cache"}


def put(stack, key, value):
    with contextlib.closing(Client(stack.front())) as client:
        assert client.put(key, value, {"Prefer": "wait=30"}).status in (200, 201)


def get(stack, key, headers):
    with contextlib.closing(Client(stack.front())) as client:
        answer = client.get(key, headers, "?raw")
    assert answer.status == 200, repr(answer)
    return answer.body


def refused(stack, *options):
    code, text = run_script("start.sh", "--data", stack.data, *options)
    assert code == 1 and "Traceback" not in text, text
    return text


def starts_of(stack):
    return {one["Name"]: one["State"]["StartedAt"] for one in stack.inspect() if one["State"]["Running"]}


def test_a_backup_is_restored_and_a_damaged_one_changes_nothing(stack, tmp_path):
    if stack.store == "cockroach":
        pytest.skip("not run: CockroachDB has its own commands for backups")
    key, file = uuid.uuid4().hex, tmp_path / "monday.dump"
    saved = os.urandom(300_000)
    put(stack, key, saved)
    assert "Wrote and checked" in stack.script("start.sh", "--backup", file)
    assert file.stat().st_mode & 0o777 == 0o600 and list(tmp_path.iterdir()) == [file]
    whole = file.read_bytes()
    assert "never replaces" in refused(stack, "--backup", file) and file.read_bytes() == whole

    put(stack, key, b"later")
    before, damaged = starts_of(stack), tmp_path / "damaged.dump"
    for content in whole[: len(whole) // 2], whole[:-20], b"":
        damaged.write_bytes(content)
        text = refused(stack, "--restore", damaged)
        assert "cannot be restored" in text and "No data was changed" in text, text
    assert starts_of(stack) == before
    assert get(stack, key, STRONG) == get(stack, key, {}) == b"later"

    kept_as = stack.start("--restore", file).partition("DROP DATABASE ")[2].partition(";")[0]
    assert get(stack, key, {}) == get(stack, key, STRONG) == saved
    put(stack, key, b"after")
    earlier = stack.sql(f"SELECT encode(value, 'escape') FROM armazem_records WHERE key = '{key}'", kept_as)
    assert earlier == "later\n"
    stack.sql(f"DROP DATABASE {kept_as}")


def test_a_time_of_the_archive_is_restored_also_into_a_new_system(stack, tmp_path):
    if stack.store != "patroni":
        pytest.skip("not run: only the store patroni has an archive")
    key = uuid.uuid4().hex
    with scratch_directory() as archive:
        stack.stop()
        assert "archive: it restores the times" in stack.start("--archive", archive)
        put(stack, key, b"wanted")
        at = time.time()
        put(stack, key, b"undone")
        assert "Wrote and checked" in stack.script("start.sh", "--at", "now", "--backup", tmp_path / "drill.dump")
        assert "outside the archive" in refused(stack, "--at", "1 day ago")
        stack.start("--at", at)
        assert get(stack, key, {}) == get(stack, key, STRONG) == b"wanted"
        assert "archive: it restores the times" in stack.script("start.sh", "--status")

        put(stack, key, b"last")
        stack.stop("--wipe")
        assert "belongs to another cluster" in refused(stack, *stack.options(), "--archive", archive)
        stack.start("--archive", archive, "--at", "now")
        assert get(stack, key, STRONG) == b"last"
        stack.stop()
    stack.start("--archive", "none")
