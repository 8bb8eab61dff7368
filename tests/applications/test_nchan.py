"""Two NGINX servers with Nchan, unchanged, which share their channels through Armazém."""

import contextlib
import http.client
from collections.abc import Iterator
from pathlib import Path

import pytest

import toolchains
from endpoint import Endpoint
from support.held_port import held_port
from support.pubsub import own_sides
from support.server import Server
from support.wait import SCALE, until
from web_program import WebProgram, serving

MODULE = Path("/usr/lib/nginx/modules/ngx_nchan_module.so")
MESSAGES = [f"message {number}" for number in range(20)]
# For the accurate count, Nchan's scripts call PUBSUB.
SETTINGS = """
load_module {module};
daemon off;
pid nginx.pid;
error_log stderr warn;
events {{ }}
http {{
  access_log off;
  client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
  upstream store {{ nchan_redis_server {url}; nchan_redis_accurate_subscriber_count {accurate}; }}
  server {{
    listen 127.0.0.1:{port};
    nchan_message_buffer_length 100;
    location = /publish {{ nchan_publisher; nchan_channel_id news; nchan_redis_pass store; }}
    location = /subscribe {{ nchan_subscriber; nchan_channel_id news; nchan_redis_pass store; }}
  }}
}}
"""


@contextlib.contextmanager
def answer_of(web: WebProgram, path: str, accept: str) -> Iterator[http.client.HTTPResponse]:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", web.port, timeout=60 * SCALE)) as connection:
        connection.request("GET", path, headers={"Accept": accept})
        yield connection.getresponse()


@contextlib.contextmanager
def nchan(server: Server, home: Path, accurate: str) -> Iterator[WebProgram]:
    def is_connected() -> bool:
        with answer_of(web, "/publish", "text/json") as answer:
            return answer.status in (http.HTTPStatus.OK, http.HTTPStatus.NOT_FOUND)

    toolchains.need("nginx")
    if not MODULE.exists():
        pytest.skip("Nchan is not installed (Debian package libnginx-mod-nchan)")
    endpoint, port = Endpoint(*server.redis_address), held_port()
    home.mkdir()
    (home / "nginx.conf").write_text(SETTINGS.format(module=MODULE, url=endpoint.url, port=port, accurate=accurate))
    with serving(["nginx", "-e", "stderr", "-p", home, "-c", "nginx.conf"], port, endpoint.environment, home) as web:
        until(is_connected, 60, "Nchan has connected to its store", every=0.1)
        yield web


def next_messages(events: http.client.HTTPResponse, count: int) -> list[str]:
    messages = (line.decode().removeprefix("data: ").strip() for line in events if line.startswith(b"data: "))
    return [next(messages) for _ in range(count)]


@pytest.mark.parametrize("accurate", ["off", "on"])
def test_stored_and_new_messages_reach_the_other_server(tmp_path: Path, accurate: str) -> None:
    def publish(messages: list[str]) -> None:
        for message in messages:
            sender.text("/publish", message.encode())

    def subscribers() -> int:
        return int(sender.json("/publish", Accept="text/json")["subscribers"])

    stored, new = MESSAGES[:5], MESSAGES[5:]
    with (
        own_sides() as sides,
        nchan(sides.sending, tmp_path / "sender", accurate) as sender,
        nchan(sides.listening, tmp_path / "listener", accurate) as listener,
    ):
        publish(stored)
        with answer_of(listener, "/subscribe", "text/event-stream") as events:
            assert next_messages(events, len(stored)) == stored
            until(lambda: subscribers() == 1, 30, "the other server counts the subscriber", every=0.1)
            publish(new)
            assert next_messages(events, len(new)) == new
