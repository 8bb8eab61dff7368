"""Changes to a running cluster while our library writes to it. The native cluster and the containers take the same."""

import contextlib
import itertools
import ssl
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from armazem import Store
from support import api_keys
from support.certificate import Certificate
from support.resp import Error, RespConnection
from support.wait import until


@contextlib.contextmanager
def steady_writers(url, key):
    """No write may fail, and at the end all must be there."""
    done, prefix = threading.Event(), f"steady-{time.time_ns()}/"

    def write(writer):
        with Store(url, key) as store:
            written, slowest = set(), 0.0
            for number in itertools.count():
                begun = time.monotonic()
                store.put(name := f"{prefix}{writer}-{number}", number)
                written.add(name)
                slowest = max(slowest, time.monotonic() - begun)
                if done.wait(0.05):
                    return written, slowest

    with ThreadPoolExecutor(2) as pool:
        writers = [pool.submit(write, writer) for writer in range(2)]
        try:
            yield
        finally:
            done.set()
    written = set().union(*(writer.result()[0] for writer in writers))
    with Store(url, key) as store:
        assert set(store.keys(prefix)) == written
    print(f"{len(written)} writes, none failed or lost; the slowest took {max(w.result()[1] for w in writers):.1f} s")


class LiveChanges:
    """`run(*options)` is the start script, and returns its exit code and its output."""

    def __init__(self, folder, run, port, redis_port):
        self.folder, self.run, self.port, self.redis_port = folder, run, port, redis_port
        self.keys, self.password, self.config = folder / "keys.jsonl", folder / "password", folder / "more.toml"
        self.key = api_keys.create(self.keys, "--allow", "read,write,delete")
        self.password.write_text("first\n")
        self.config.write_text('cache-ttl = "50s"\n')
        self.certificate, self.renewed = Certificate(folder).make(days=2), Certificate(folder, "renewed").make(days=90)
        self.trusted = folder / "trusted.pem"
        self.trusted.write_text(self.certificate.file.read_text() + self.renewed.file.read_text())
        self.first_options = ["--apis", 1, "--workers", 1, "--config", self.config]

    def ends_with(self, wanted, *options):
        code, text = self.run(*options)
        assert code == wanted and "Traceback" not in text, text
        return text

    def redis(self, *command):
        context = ssl.create_default_context(cafile=self.trusted)
        with RespConnection(
            ("127.0.0.1", self.redis_port), lambda raw: context.wrap_socket(raw, server_hostname="localhost")
        ) as redis:
            return redis(*command)

    def has_certificate(self, certificate):
        shown = (ssl.get_server_certificate(("127.0.0.1", port), timeout=30) for port in (self.port, self.redis_port))
        return set(map(ssl.PEM_cert_to_DER_cert, shown)) == {certificate.der()}

    def prove(self, monkeypatch, count_apis, kill_a_cache_node):
        monkeypatch.setenv("SSL_CERT_FILE", str(self.trusted))
        self.ends_with(0, *self.certificate.options)
        until(lambda: self.has_certificate(self.certificate), 30, "TLS on both ports", every=0.5)
        with steady_writers(f"https://127.0.0.1:{self.port}", self.key):
            for apis in 4, 1:
                self.ends_with(0, "--apis", apis)
                assert count_apis() == apis
            self.turn_keys_on()
            self.change_the_files(kill_a_cache_node)
            self.refuse_what_cannot_be(kill_a_cache_node)
        assert count_apis() == 1

    def turn_keys_on(self):
        assert self.redis("DBSIZE") > 0
        self.ends_with(0, "--keys", self.keys, "--redis-password-file", self.password)
        assert self.redis("DBSIZE").text.startswith("NOAUTH") and self.redis("AUTH", "first") == "OK"

    def change_the_files(self, kill_a_cache_node):
        assert "degraded: certificate: it is valid only until" in self.ends_with(3, "--status")
        self.renewed.file.replace(self.certificate.file)
        self.renewed.key_file.replace(self.certificate.key_file)
        self.password.write_text("second\n")
        self.config.write_text('cache-ttl = "40s"\n')
        said = self.ends_with(3, "--status")
        assert all(words in said for words in ("front.pem", "redis-password", "has changed in cache-ttl")), said
        kill_a_cache_node()
        self.ends_with(0)
        assert self.has_certificate(self.certificate)
        assert isinstance(self.redis("AUTH", "first"), Error) and self.redis("AUTH", "second") == "OK"
        self.ends_with(0, "--status")

    def refuse_what_cannot_be(self, kill_a_cache_node):
        self.config.write_text('cache-ttl = "soon"\n')
        assert "cache-ttl" in self.ends_with(1)
        self.config.write_text('cache-ttl = "40s"\nlisten = "127.0.0.2"\n')
        kill_a_cache_node()
        assert "--listen" in self.ends_with(1)
        self.config.write_text('cache-ttl = "40s"\n')
        self.ends_with(0, "--status")
