"""The pages on the Redis protocol say what the server does."""

from urllib.parse import quote

from commands_page import PAGE, current_page


def test_the_list_of_commands_is_current(redis):
    assert PAGE.read_text("utf-8") == current_page(redis), "run python3 tests/api/resp/commands_page.py"


def test_names_and_collections_over_http(redis, client, key):
    def value_of(name):
        return client.request("GET", f"/store/{quote(name)}").json()["value"]

    redis("HSET", key, "name", "Ana", "photo", b"\xff")
    assert value_of(key) == {"name": "Ana", "photo": {"base64": "/w=="}}
    redis("SADD", key.encode() + b"\xac", "b", "a")
    assert value_of(f"{key}\U0010feac") == ["a", "b"]
    redis.pipeline([["SELECT", 1], ["INCR", key]])
    assert value_of(f"\U0010ff00db1/{key}") == 1
