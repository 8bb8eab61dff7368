"""The operator's settings for a cluster, and the proof that each has its effect."""

import contextlib
import http.client
from pathlib import Path

from support import api_keys
from support.certificate import Certificate
from support.resp import Error, RespConnection
from support.wait import until

LISTEN = "127.0.0.2"
LARGE = bytes(range(256)) * (20 << 12)  # 20 MiB, more than NGINX takes by default


class SecuredFront:
    def __init__(self, folder: Path) -> None:
        self.keys = folder / "keys.jsonl"
        self.key = api_keys.create(self.keys, "--allow", "read,write,delete")
        self.certificate = Certificate(folder).make(f"IP:{LISTEN}")
        self.config = folder / "more.toml"
        self.config.write_text('cors-origins = ["https://app.example"]\nlanes = 2\n')
        self.options = ["--listen", LISTEN, "--keys", str(self.keys), *self.certificate.options]
        (folder / "password").write_text("our own\r\n")
        self.options += ["--redis-password-file", str(folder / "password")]
        self.options += ["--value-max", "20MiB", "--config", str(self.config)]

    def ask(self, port, method, path, body=None, key=None, **headers):
        connection = http.client.HTTPSConnection(LISTEN, port, timeout=120, context=self.certificate.context())
        with contextlib.closing(connection):
            connection.request(method, path, body, headers | (api_keys.bearer(key) if key else {}))
            answer = connection.getresponse()
            return answer.status, answer.read(), answer.headers

    def prove(self, port: int, redis_port: int) -> None:
        assert self.ask(port, "GET", "/store/large")[0] == 401
        assert self.ask(port, "PUT", "/store/large", LARGE, self.key)[0] == 201
        status, body, headers = self.ask(port, "GET", "/store/large?raw", key=self.key, Origin="https://app.example")
        assert status == 200 and body == LARGE
        assert headers["Access-Control-Allow-Origin"] == "https://app.example"
        with contextlib.closing(http.client.HTTPConnection(LISTEN, port, timeout=60)) as plain:
            plain.request("GET", "/store/large")
            answer = plain.getresponse()
            assert answer.status == 400 and b"https://" in answer.read()

        def wrap(connection):
            return self.certificate.context().wrap_socket(connection, server_hostname=LISTEN)

        with RespConnection((LISTEN, redis_port), wrap) as redis:
            refused = redis("STRLEN", "large")
            assert isinstance(refused, Error) and refused.text.startswith("NOAUTH")
            assert [redis("AUTH", self.key), redis("STRLEN", "large")] == ["OK", len(LARGE)]
            assert [redis("AUTH", "our own"), redis("EVAL", "return 1", 0)] == ["OK", 1]

    def revoke(self) -> None:
        api_keys.create(self.keys, "--allow", "read")
        api_keys.keys_command("revoke", "--keys", self.keys, self.key.partition(".")[0])

    def await_refusal(self, port: int) -> None:
        until(lambda: self.ask(port, "GET", "/store/none", key=self.key)[0] == 401, 60, "401 for a revoked key", 0.2)
