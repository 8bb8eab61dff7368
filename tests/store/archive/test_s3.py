"""What only S3 has: certificates, credentials, and storage that does not keep to the protocol."""

import re
import shutil
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import pytest

from support.archives import ask, until_archived
from support.minio import CREDENTIALS, KEY_ID, SECRET
from support.mock_s3 import MockS3, answer, error, listing
from support.server import StartFailed, binary, child_environment
from support.wait import until


def test_the_contract_of_buckets(s3):
    command = [Path(binary()).with_name("archive_store_test"), "--gtest_filter=*BucketContract*"]
    environment = child_environment({**CREDENTIALS, "ARMAZEM_TEST_S3": s3.url})
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False, timeout=300)
    assert done.returncode == 0 and s3.names(), done.stdout


def test_the_certificate_is_verified(s3):
    for url in (s3.url.partition("&ca=")[0], s3.url.replace("127.0.0.1", "localhost")):
        s3.url = url
        assert "certificate" in s3.refusal(s3.new_path())


def test_credentials(s3, start_server, fake_server, tmp_path):
    assert "set AWS_ACCESS_KEY_ID" in s3.refusal(s3.new_path(), env=dict.fromkeys(CREDENTIALS, ""))
    wrong = CREDENTIALS | {"AWS_SECRET_ACCESS_KEY": SECRET + "x"}
    assert "403 SignatureDoesNotMatch. Check the credentials" in s3.refusal(s3.new_path(), env=wrong)
    (file := tmp_path / "credentials").write_text("".join(f"{name}={value}\n" for name, value in CREDENTIALS.items()))
    proxy = fake_server(None)
    variables = {**wrong, "https_proxy": f"http://127.0.0.1:{proxy.port}", "no_proxy": "", "NO_PROXY": ""}
    server = start_server("--archive", s3.url, "--archive-credentials", file, "--log-level", "trace", env=variables)
    until_archived(server)
    assert KEY_ID not in server.log() and SECRET not in server.log() and not proxy.connections


def test_storage_that_hangs_stops_neither_writes_nor_a_restart(s3):
    server = s3.serve()
    s3.minio.process.send_signal(signal.SIGSTOP)
    try:
        ask(server, "INCR", "count")
        server.stop()
        assert ask(server.restart(), "INCR", "count") == 2
    finally:
        s3.minio.process.send_signal(signal.SIGCONT)
    s3.assert_equals(server)


class CarelessStorage:
    def __init__(self, ignored):
        self.ignored, self.objects = ignored, {}

    def __call__(self, request):
        head, _, body = request.partition(b"\r\n\r\n")
        method, target, _ = head.decode().split(" ", 2)
        name = target.removeprefix("/bucket/")
        if query := parse_qs(urlsplit(target).query):
            after = "" if self.ignored == "start-after" else query["start-after"][0]
            listed = [key for key in sorted(self.objects) if key > after and key.startswith(query["prefix"][0])]
            keys = "".join(f"<Key>{key}</Key>" for key in listed)
            return answer(200, f"<ListBucketResult><IsTruncated>false</IsTruncated>{keys}</ListBucketResult>".encode())
        if method == "GET":
            return answer(200, self.objects[name]) if name in self.objects else answer(404, b"<Code>NoSuchKey</Code>")
        if name in self.objects and self.ignored != "If-None-Match":
            return answer(412)
        self.objects[name] = body
        return answer(200)


@pytest.mark.parametrize("ignored", ["If-None-Match", "start-after"])
def test_careless_storage_is_refused_at_every_start(archive_at, ignored):
    archive = archive_at(CarelessStorage(ignored))
    data = archive.new_path()
    for _ in range(2):
        assert f"ignores {ignored}" in archive.refusal(data)
    if ignored == "If-None-Match":
        archive.url += "&exclusive=no"
        ask(server := archive.serve(data=data), "SET", "key", "value")
        archive.assert_equals(server)


def write_once(storage, status=403, code=b"AccessDenied"):
    def guarded(request):
        head = request.partition(b"\r\n\r\n")[0].lower()
        is_allowed = head.startswith(b"get ") or (head.startswith(b"put ") and b"if-none-match" in head)
        return storage(request) if is_allowed else answer(status, b"<Error><Code>%s</Code></Error>" % code)

    return guarded


@pytest.mark.slow
@pytest.mark.parametrize(("status", "code"), [(403, b"AccessDenied"), (409, b"ObjectLockedByBucketPolicy")])
def test_a_bucket_that_forbids_overwriting_and_deleting(archive_at, status, code):
    archive = archive_at(write_once(CarelessStorage(None), status, code))
    ask(crashed := archive.serve(), "SET", "key", "before")
    until_archived(crashed)
    crashed.kill()
    ask(rebooted := archive.serve(data=shutil.copytree(crashed.data, archive.new_path())), "SET", "key", "after")
    archive.assert_equals(rebooted)
    assert "another server still writes" in archive.refusal(archive.new_path(), "--restore-if-empty", code=2)
    rebooted.stop()
    assert ask(archive.serve("--restore-if-empty"), "GET", "key") == b"after"


@pytest.mark.slow
@pytest.mark.parametrize(("overwrites", "call_seconds"), [(True, 3.5), (False, 1)])
def test_an_owner_on_a_slow_link_keeps_its_archive(archive_at, overwrites, call_seconds):
    storage, delay = MockS3() if overwrites else write_once(MockS3()), 0

    def slow_link(request):
        time.sleep(delay)
        return storage(request)

    ask(owner := archive_at(slow_link).serve(), "SET", "key", "value")
    until_archived(owner)
    delay, drill = call_seconds, archive_at(storage)
    assert "another server still writes" in drill.refusal(drill.new_path(), "--restore-if-empty", code=2)
    delay = 0


@pytest.mark.slow
def test_so_does_one_that_has_just_started_after_many_claims(archive_at):
    storage, delay = write_once(objects := MockS3()), 0

    def slow_link(request):
        time.sleep(delay)
        return storage(request)

    owner, drill = archive_at(slow_link).serve(), archive_at(storage)
    assert "another server still writes" in drill.refusal(drill.new_path(), "--restore-if-empty", code=2)
    owner.stop()
    assert len(objects.objects) > 10
    delay = 1
    owner.start()
    assert "another server still writes" in drill.refusal(drill.new_path(), "--restore-if-empty", code=2)
    delay = 0


def denies_absent_names(storage, call):
    is_absent = call.method == "GET" and call.name not in {"", *storage.objects}
    return error(403, "AccessDenied") if is_absent else None


def tears_notes(storage, call):
    if call.method == "PUT" and not call.is_object:
        storage.objects[call.name] = b""


def has_cold_notes(storage, call):
    is_cold = call.method == "GET" and not call.is_object and call.name in storage.objects
    return error(403, "InvalidObjectState") if is_cold else None


def begins_lists_with_an_empty_page(_storage, call):
    is_first_page = not call.name and "continuation-token" not in call.query
    return listing({}, call.query["start-after"]) if is_first_page else None


@pytest.mark.slow
@pytest.mark.parametrize("fault", [denies_absent_names, tears_notes, has_cold_notes, begins_lists_with_an_empty_page])
def test_so_does_one_whose_storage_has_other_faults(archive_at, fault):
    storage = MockS3()
    storage.fault = partial(fault, storage)
    archive = archive_at(write_once(storage))
    archive.serve()
    assert "another server still writes" in archive.refusal(archive.new_path(), "--restore-if-empty", code=2)


@pytest.mark.slow
@pytest.mark.parametrize(("overwrites", "call_seconds"), [(True, 0.6), (False, 0.3)])
def test_only_one_of_two_copies_on_a_slow_link_serves(archive_at, overwrites, call_seconds):
    storage, delay = MockS3() if overwrites else write_once(MockS3()), 0

    def slow_link(request):
        time.sleep(delay)
        return storage(request)

    def serves(data):
        try:
            return archive.serve(data=data).running()
        except StartFailed as failure:
            assert "exit code 2" in str(failure) or "another server" in str(failure)
            return False

    archive = archive_at(slow_link)
    ask(crashed := archive.serve(), "SET", "key", "value")
    until_archived(crashed)
    crashed.kill()
    delay, copies = call_seconds, [shutil.copytree(crashed.data, archive.new_path()) for _ in range(2)]
    with ThreadPoolExecutor() as pool:
        assert sorted(pool.map(serves, copies)) == [False, True]
    delay = 0


@pytest.mark.slow
@pytest.mark.parametrize("idle_restarts", [0, 2])
def test_a_directory_serves_only_when_no_copy_of_it_can_go_on(archive_at, idle_restarts):
    storage, delay, is_down = MockS3(), 0, False

    def link(request):
        time.sleep(delay)
        return answer(403) if is_down else storage(request)

    archive = archive_at(link)
    until_archived(crashed := archive.serve())
    is_down, outbox = True, Path(crashed.data, "outbox", "00000000")
    until(lambda: ask(crashed, "INCR", "count") and len(list(outbox.glob("????"))) > 3, 60, "unsent objects")
    for _ in range(idle_restarts):
        crashed.stop()
        crashed.start()
    crashed.kill()
    inherited = max(int(file.name) for file in outbox.glob("????"))
    delay, is_down = 0.03, False
    crashed.start()
    assert f"x/00000000/{inherited + 1:04}" in storage.objects
    delay = 0


def test_a_restore_waits_through_a_passing_error(archive_at):
    storage, failures = CarelessStorage(None), []
    archive = archive_at(lambda call: failures.pop() if failures and re.match(rb"GET \S+/x/", call) else storage(call))
    ask(server := archive.serve(), "SET", "key", "value")
    server.stop()
    failures += [answer(503), None, answer(500)]
    assert archive.content() == {(0, b"key"): (b"value", False)} and not failures


def test_no_strange_answer_is_followed_repeated_or_taken_for_an_empty_archive(archive_at, fake_server):
    elsewhere = fake_server(None)
    for strange in (
        answer(200, b"<html>Welcome</html>"),
        answer(404),
        answer(307, header=f"Location: http://127.0.0.1:{elsewhere.port}/\r\n"),
        answer(
            403, f"<Error><Code>InvalidAccessKeyId</Code><AWSAccessKeyId>{KEY_ID}</AWSAccessKeyId></Error>".encode()
        ),
    ):
        archive = archive_at(strange)
        assert "cannot list" in archive.refusal(archive.new_path(), "--restore-if-empty")
    assert not elsewhere.connections
