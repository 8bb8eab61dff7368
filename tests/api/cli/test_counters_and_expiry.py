"""add with limits, put --keep-ttl, expiries in a watch, and get --json of other charsets."""

import select

from support.commands import url_of
from support.wait import take, until


def expiry_of(ask, key):
    return ask("get", key, "--json", "--strong").json().get("expires_at")


def test_add_with_limits_and_a_time_to_live(ask, key):
    assert ask("add", key, "2", "--ttl", "10m", "--max", "3").out == b"2\n"
    first = expiry_of(ask, key)
    assert ask("add", key, "--ttl", "2h", "--max", "3").out == b"3\n"
    assert ask("add", key, "--max", "3").code == ask("add", "--min", "-1", "--", key, "-5").code == 5
    assert ask("add", key, "--min", "2", "--max", "1").code == ask("add", key, "--min", "").code == 2
    assert first and (ask("get", key, "--strong").out, expiry_of(ask, key)) == (b"3", first)


def test_put_keeps_the_expiry(ask, key):
    version = ask("put", key, "a", "--keep-ttl", "--ttl", "10m", "--create-only").out.strip()
    first = expiry_of(ask, key)
    again = ("put", key, "-", "--keep-ttl", "--content-type", "image/png", "--if-match", version)
    assert [ask(*again, given=b"\xff\0").code for _ in range(2)] == [0, 5]
    stored = ask("get", key, "--json", "--strong").json()
    assert (stored["value_base64"], stored["content_type"], stored["expires_at"]) == ("/wA=", "image/png", first)


def test_watch_shows_expiries(ask, begin, server, key):
    watch = begin("watch", "--url", url_of(server), key)
    lines = []
    until(lambda: ask("put", f"{key}/open", "x") and has_output(watch), 30, "the watch is open")
    version = ask("put", key, "x", "--ttl", "1").out.decode().strip()
    while not lines or lines[-1].startswith("put"):
        lines += take(watch.stdout, 1)
    assert lines[-1] == f"expire  {version}  {key}\n"


def has_output(process):
    return select.select([process.stdout], [], [], 0)[0]


def test_get_as_json_shows_a_declared_charset(ask, client, key):
    client.put(key, "Olá".encode("latin-1"), {"Content-Type": "text/plain; charset=iso-8859-1"})
    shown = ask("get", key, "--json", "--strong").json()
    assert (shown["value"], shown["value_base64"]) == ("Olá", "T2zh")
