"""An archive in a directory or in MinIO, as its user and its accidents treat it."""

import contextlib
import json
import re
import time
import uuid

from support.doctor import doctor
from support.metrics import fetch_metrics
from support.minio import CREDENTIALS, KEY_ID, SECRET
from support.redis_content import content_of
from support.resp import Error, RespConnection
from support.server import run_to_exit
from support.wait import until


def ask(server, *command):
    with RespConnection(server.redis_address) as redis:
        answer = redis(*command)
    assert not isinstance(answer, Error), answer
    return answer


def metric(server, name):
    return fetch_metrics(server.address, "armazem_archive_").total(f"armazem_archive_{name}")


def until_archived(server):
    """It believes the lag, so each test that goes on to restore also tests that metric."""
    begun = time.monotonic() + 0.002
    until(lambda: time.monotonic() - begun > metric(server, "lag_seconds"), 120, "the archive has all writes")


def logged(server, words):
    """Waits for a line of the log, and returns the last such one."""
    return json.loads(until(lambda: [line for line in server.lines if words in line], 120, words)[-1])


class Archive:
    def __init__(self, url, start_server, scratch):
        self.url, self.start_server, self.scratch = str(url), start_server, scratch

    def new_path(self):
        return self.scratch / uuid.uuid4().hex

    def serve(self, *options, **more):
        return self.start_server("--redis-port", 0, "--archive", self.url, *options, env=CREDENTIALS, **more)

    def run(self, command, *options, env=CREDENTIALS):
        code, printed = run_to_exit(command, "--archive", self.url, *options, env=env, seconds=120)
        assert KEY_ID not in printed and SECRET not in printed
        return code, printed

    def refusal(self, data, *options, code=1, **more):
        ended, printed = self.run("serve", "--port", 0, "--data", data, *options, **more)
        assert ended == code and '"listening"' not in printed, printed
        return printed

    def restore(self, *options):
        path = self.new_path()
        code, printed = self.run("restore", "--to", path, *options)
        assert code == 0 and re.search(r"restoring: 1 of \d+ objects.*restored the state of 2", printed, re.S), printed
        return path

    def failed_restore(self, *options):
        path = self.new_path()
        code, printed = self.run("restore", "--to", path, *options)
        assert code == 1 and not list(self.scratch.glob(f"{path.name}*")), printed
        return printed

    def content(self, *options):
        with contextlib.closing(self.start_server("--redis-port", 0, data=self.restore(*options))) as server:
            return content_of(server.redis_address)

    def assert_equals(self, server):
        until_archived(server)
        is_equal = self.content() == content_of(server.redis_address) != {}
        assert is_equal  # pytest would take minutes to show the difference of large values.

    def doctor(self, *options):
        return doctor("--archive", self.url, *(options or ("--data", self.new_path())), env=CREDENTIALS)


class DirectoryArchive(Archive):
    def __init__(self, start_server, scratch):
        self.folder = scratch / "an archive"
        self.folder.mkdir()
        super().__init__(self.folder, start_server, scratch)

    def names(self):
        return sorted(str(path.relative_to(self.folder)) for path in self.folder.glob("0*/????"))

    def read(self, name):
        return (self.folder / name).read_bytes()

    def write(self, name, content):
        (self.folder / name).parent.mkdir(exist_ok=True)
        (self.folder / name).write_bytes(content)

    def remove(self, name):
        (self.folder / name).unlink()

    @contextlib.contextmanager
    def down(self):
        moved = self.folder.rename(self.new_path())
        try:
            yield
        finally:
            moved.rename(self.folder)


class S3Archive(Archive):
    def __init__(self, minio, start_server, scratch):
        self.minio, self.prefix = minio, uuid.uuid4().hex
        super().__init__(minio.url(self.prefix), start_server, scratch)

    def _call(self, *request):
        status, body = self.minio.request(*request)
        assert status in (200, 204), body
        return body

    def names(self):
        return re.findall(r"/(\d{8}/\d{4})</Key>", self._call("GET", f"?list-type=2&prefix={self.prefix}").decode())

    def read(self, name):
        return self._call("GET", f"/{self.prefix}/{name}")

    def write(self, name, content):
        self._call("PUT", f"/{self.prefix}/{name}", content)

    def remove(self, name):
        self._call("DELETE", f"/{self.prefix}/{name}")

    @contextlib.contextmanager
    def down(self):
        self.minio.close()
        try:
            yield
        finally:
            self.minio.start()
