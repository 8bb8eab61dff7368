"""Every fault of the storage that passes is repaired without an operator."""

import collections
import os
import shutil
import threading
from collections.abc import Callable
from pathlib import Path

import pytest

from support.archives import Archive, ask, logged, metric, until_archived
from support.fake_upstream import FakeUpstream
from support.minio import CREDENTIALS
from support.mock_s3 import Call, MockS3, answer, error, listing
from support.wait import until


@pytest.fixture
def storage() -> MockS3:
    return MockS3()


@pytest.fixture
def mocked(archive_at: Callable[[MockS3], Archive], storage: MockS3) -> Archive:
    return archive_at(storage)


def fill_and_stop(archive: Archive) -> Path:
    server = archive.serve()
    ask(server, "SET", "key", "value")
    server.stop()
    return Path(server.data)


def test_a_torn_upload_is_replaced(mocked: Archive, storage: MockS3) -> None:
    torn: dict[str, bytes] = {}

    def tear(call: Call) -> bytes | None:
        if not call.is_upload or call.name in storage.objects:
            return None
        storage.objects[call.name] = torn[call.name] = call.body[: len(call.body) // 2]
        return error(500, "InternalError")

    storage.fault = tear
    ask(server := mocked.serve(), "SET", "key", os.urandom(5000))
    until_archived(server)
    storage.fault = lambda _: None
    server.stop()
    assert any(len(half) >= 2500 for half in torn.values()), "the upload with the value was torn"
    assert [name for name, half in torn.items() if storage.objects.get(name) == half] == []
    mocked.assert_equals(server.restart())


def test_a_torn_object_does_not_prevent_the_start(archive: Archive) -> None:
    data = fill_and_stop(archive)
    names = archive.names()
    archive.write(f"00000000/{len(names) + 1:04}", archive.read(names[-1])[:50])
    archive.assert_equals(archive.serve(data=data))


@pytest.mark.parametrize("lie", [error(200, "InternalError"), answer(200)], ids=["error", "no ETag"])
def test_a_status_of_200_proves_nothing(mocked: Archive, storage: MockS3, lie: bytes) -> None:
    until_archived(server := mocked.serve())
    lies = [lie]
    storage.fault = lambda call: lies.pop() if lies and call.is_upload else None
    ask(server, "SET", "key", "value")
    mocked.assert_equals(server)
    assert not lies and metric(server, "gaps_total") == 0


@pytest.mark.slow
def test_a_full_archive_recovers(mocked: Archive, storage: MockS3) -> None:
    server = mocked.serve("--archive-keep", "4s")
    ask(server, "SET", "key", os.urandom(100_000))

    def size() -> int:
        return sum(map(len, list(storage.objects.values())))

    storage.fault = lambda call: error(403, "QuotaExceeded") if call.method == "PUT" and size() > 200_000 else None
    until(lambda: ask(server, "INCR", "count") and "Raise the quota" in server.log(), 60, "the quota", every=0.2)
    until_archived(server)
    storage.fault = lambda _: None


def test_a_restore_lists_across_many_delete_markers(mocked: Archive, storage: MockS3) -> None:
    fill_and_stop(mocked)

    def empty_pages(call: Call) -> bytes | None:
        page = int(call.query.get("continuation-token", 0))
        return listing({}, str(page + 1)) if call.query.get("start-after") == "x/00000000/0000" and page < 300 else None

    storage.fault = empty_pages
    assert mocked.content() == {(0, b"key"): (b"value", False)}


def test_a_renewed_key_is_read(mocked: Archive, storage: MockS3, tmp_path: Path) -> None:
    (file := tmp_path / "key").write_text("AWS_ACCESS_KEY_ID=old\nAWS_SECRET_ACCESS_KEY=x\n")
    server = mocked.serve("--archive-credentials", file)
    storage.fault = lambda call: error(400, "ExpiredToken") if "=old/" in call.headers["authorization"] else None
    ask(server, "SET", "key", "value")
    logged(server, "ExpiredToken")
    file.write_text(file.read_text().replace("old", "new"))
    mocked.assert_equals(server)


def test_a_key_may_get_403_for_absent_names(mocked: Archive, storage: MockS3) -> None:
    def deny(call: Call) -> bytes | None:
        is_absent = call.method == "GET" and call.name and call.name not in storage.objects
        return error(403, "AccessDenied") if is_absent else None

    storage.fault = deny
    fill_and_stop(mocked)
    server = mocked.serve("--restore-if-empty")
    assert ask(server, "GET", "key") == b"value" and metric(server, "failures_total") == 0


def test_a_base_in_cold_storage_starts_a_new_copy(mocked: Archive, storage: MockS3) -> None:
    data = fill_and_stop(mocked)
    cold = sorted(storage.objects)[:2]
    storage.fault = lambda call: (
        error(403, "InvalidObjectState") if call.method == "GET" and call.name in cold else None
    )
    assert "InvalidObjectState" in mocked.failed_restore()
    mocked.assert_equals(mocked.serve(data=data))
    assert "cold storage" in mocked.doctor().text("warning archive objects")


def test_passing_errors_cost_no_restore(mocked: Archive, storage: MockS3) -> None:
    fill_and_stop(mocked)
    of_reads = [error(503, "SlowDown")] * 2
    of_uploads = [error(409, "ConditionalRequestConflict"), error(400, "RequestTimeout")]
    storage.fault = lambda call: left.pop() if (left := of_uploads if call.is_upload else of_reads) else None
    server = mocked.serve("--restore-if-empty")
    assert ask(server, "GET", "key") == b"value" and not of_reads + of_uploads and "begins again" not in server.log()


def test_large_objects_are_fetched_once_and_together(mocked: Archive, storage: MockS3) -> None:
    until_archived(server := mocked.serve("--archive-every", "20ms"))
    for key in range(4):
        ask(server, "SET", key, os.urandom(500_000))
        until_archived(server)
    server.stop()
    together = threading.Barrier(4, timeout=15)
    fetched: collections.Counter[str] = collections.Counter()

    def meet(call: Call) -> None:
        if len(storage.objects.get(call.name, b"")) > 500_000:
            fetched[call.name] += 1
            together.wait()

    storage.fault = meet
    assert len(mocked.content()) == 4 and list(fetched.values()) == [1] * 4


def test_an_endpoint_may_have_a_path(mocked: Archive, storage: MockS3) -> None:
    storage.path = "/storage/v1/s3/bucket/"
    mocked.url += "/storage/v1/s3"
    fill_and_stop(mocked)
    assert mocked.content() == {(0, b"key"): (b"value", False)}


def test_the_bucket_may_be_in_the_host_name(mocked: Archive, storage: MockS3) -> None:
    storage.path = "/"
    storage.fault = lambda call: None if call.headers["host"].startswith("bucket.") else error(404, "NoSuchBucket")
    # libcurl knows that all names below localhost mean loopback, and asks no name server.
    mocked.url = mocked.url.replace("127.0.0.1", "localhost") + "&style=host"
    fill_and_stop(mocked)
    assert mocked.content() == {(0, b"key"): (b"value", False)}


@pytest.mark.parametrize("note", ["x/armazem-claim", "x/armazem-answer"])
def test_the_owner_answers_while_an_earlier_call_hangs(mocked: Archive, storage: MockS3, note: str) -> None:
    mocked.serve()
    hangs, released = threading.Event(), threading.Event()

    def hang_once(call: Call) -> None:
        if call.name == note and not hangs.is_set():
            hangs.set()
            released.wait(60)

    storage.fault = hang_once
    storage.objects["x/armazem-claim"] = b"1"
    try:
        assert hangs.wait(60)
        until(lambda: storage.objects.get("x/armazem-answer") == b"1", 10, "the answer, before a newcomer wins")
    finally:
        released.set()


def test_the_endpoint_tells_staging_from_production(mocked: Archive, fake_server: Callable[..., FakeUpstream]) -> None:
    copy = shutil.copytree(fill_and_stop(mocked), mocked.new_path())
    mocked.url, endpoint = mocked.url.split("?endpoint=")
    of_production = CREDENTIALS | {"AWS_ENDPOINT_URL": endpoint}
    of_staging = CREDENTIALS | {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{fake_server(MockS3()).port}"}
    mocked.start_server("--archive", mocked.url, data=copy, env=of_production).stop()
    staging = shutil.copytree(copy, mocked.new_path())
    mocked.start_server("--archive", mocked.url, data=staging, env=of_staging).stop()
    in_doubt = mocked.start_server("--archive", mocked.url, data=staging, env=of_production)
    logged(in_doubt, "may be a copy")
    assert metric(in_doubt, "sent_objects_total") == 0
    in_doubt.kill()
