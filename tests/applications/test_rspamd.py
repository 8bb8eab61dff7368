"""Rspamd's Bayes classifier, unchanged, with its tokens in Armazém."""

import hashlib
import random
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import toolchains
from endpoint import Endpoint
from support.held_port import held_port
from support.pubsub import own_sides
from support.resp import RespConnection
from support.wait import until
from web_program import WebProgram, serving

MAILS = 20
TOKENS = "RS*_*"
CURSOR_KEY = hashlib.sha1(TOKENS.encode()).hexdigest() + "_cursor"
WORDS = {
    "spam": "winner prize casino lottery jackpot bonus cheap pills offer urgent claim million discount miracle",
    "ham": "meeting agenda report budget review project minutes schedule draft colleague quarter office plan notes",
}
# The default modules use the network. So it gets only one, and a name server that belongs to the test.
SETTINGS = """
options {{
  tempdir = "{home}"; hs_cache_dir = "{home}"; disable_hyperscan = true; disable_monitoring = true; filters = "";
  url_tld = "{home}/domains";
  dns {{ nameserver = ["127.0.0.1:{dns_port}"]; }}
}}
logging {{ type = "console"; level = "error"; }}
actions {{ reject = 15; }}
modules {{ path = "$PLUGINSDIR/bayes_expiry.lua"; }}
bayes_expiry {{ interval = 1; }}
worker "controller" {{ bind_socket = "127.0.0.1:{port}"; count = 1; secure_ip = "127.0.0.1"; }}
classifier "bayes" {{
  backend = "redis"; servers = "{redis.host}:{redis.port}"; timeout = 30s;
  new_schema = true; expire = 86400; min_learns = {mails};
  tokenizer {{ name = "osb"; }}
  cache {{ }}
  statfile {{ symbol = "BAYES_HAM"; spam = false; }}
  statfile {{ symbol = "BAYES_SPAM"; spam = true; }}
}}
"""


@pytest.fixture
def endpoint() -> Iterator[Endpoint]:
    with own_sides() as sides:
        yield Endpoint(*sides.listening.redis_address)


@pytest.fixture
def rspamd(endpoint: Endpoint, tmp_path: Path) -> Iterator[WebProgram]:
    toolchains.need("rspamd")
    port, settings = held_port(), tmp_path / "rspamd.conf"
    (tmp_path / "domains").write_text("org\n")  # Compiling the real list would take most of the test's time.
    with socket.socket(type=socket.SOCK_DGRAM) as dns:
        dns.bind(("127.0.0.1", 0))
        ports = {"port": port, "dns_port": dns.getsockname()[1]}
        settings.write_text(SETTINGS.format(home=tmp_path, redis=endpoint, mails=MAILS, **ports))
        folders = [f"--var={name}={tmp_path}" for name in ("DBDIR", "RUNDIR", "LOCAL_CONFDIR")]
        command = ["rspamd", "--no-fork", "--insecure", f"--config={settings}", *folders]
        with serving(command, port, endpoint.environment, tmp_path) as web:
            yield web


def send_mail(rspamd: WebProgram, path: str, kind: str, number: int) -> Any:
    text = " ".join(random.Random(number).choices(WORDS[kind].split(), k=60))
    mail = f"Message-ID: <{kind}{number}@localhost>\r\nContent-Type: text/plain\r\n\r\n{text}\r\n"
    return rspamd.json(path, mail.encode())


def learn(rspamd: WebProgram) -> None:
    for kind in WORDS:
        assert all(send_mail(rspamd, f"/learn{kind}", kind, number)["success"] for number in range(MAILS))


def test_it_classifies_what_it_has_learned(rspamd: WebProgram) -> None:
    learn(rspamd)
    for kind in WORDS:
        for number in range(MAILS, MAILS + 5):
            assert list(send_mail(rspamd, "/checkv2", kind, number)["symbols"]) == [f"BAYES_{kind.upper()}"]


def test_tokens_expire_after_a_cursor_that_came_from_redis(rspamd: WebProgram, endpoint: Endpoint) -> None:
    def rare_tokens_expire() -> bool:
        return all(ttl > 0 for ttl in redis.pipeline([("TTL", token) for token in rare]))

    learn(rspamd)
    with RespConnection((endpoint.host, endpoint.port)) as redis:
        tokens = redis("KEYS", TOKENS)
        rare = [token for token in tokens if redis("HVALS", token) == [b"1"]]
        assert len(tokens) > 1000 and rare, "the walk needs several pages"
        redis.pipeline([("SET", CURSOR_KEY, 6144), *(("PERSIST", token) for token in rare)])
        until(rare_tokens_expire, 60, "each token that was seen once has an expiry", every=0.5)
