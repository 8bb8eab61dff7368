"""A real redis-server on a free port of loopback, which keeps nothing on disk."""

import shutil
import subprocess

import pytest

from support.held_port import held_port
from support.resp import RespConnection
from support.wait import until


class RedisServer:
    """With a certificate it also has `tls_port`."""

    def __init__(self, folder, *options, certificate=None):
        program = shutil.which("redis-server")
        if not program:
            pytest.skip("redis-server is not installed")
        self.address = ("127.0.0.1", held_port())
        self.url = f"redis://127.0.0.1:{self.address[1]}"
        if certificate:
            self.tls_port = held_port()
            options += ("--tls-port", self.tls_port, "--tls-auth-clients", "no")
            options += ("--tls-cert-file", certificate.file, "--tls-key-file", certificate.key_file)
        self._log = folder / f"redis-{self.address[1]}.log"
        own = ("--bind", "127.0.0.1", "--port", self.address[1], "--maxmemory", "256mb", "--save", "")
        files = ("--dir", folder, "--logfile", self._log)
        self._process = subprocess.Popen([program, *map(str, own + files + options)], stdin=subprocess.DEVNULL)
        try:
            until(self._is_ready, 30, "redis-server accepts connections")
        except AssertionError:
            self.close()
            raise

    def _is_ready(self):
        log = self._log.read_text() if self._log.exists() else ""
        assert self._process.poll() is None, f"redis-server has ended:\n{log}"
        return "Ready to accept connections" in log

    def connect(self):
        return RespConnection(self.address)

    def close(self):
        self._process.kill()
        self._process.wait()
