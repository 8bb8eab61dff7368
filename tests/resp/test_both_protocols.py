"""What one protocol writes, the other reads."""


def test_a_string_of_redis_is_a_value_of_http(redis, client, key):
    assert redis("SET", key, "olá") == "OK"
    assert client.request("GET", f"/store/{key}?raw").body == "olá".encode()


def test_a_value_of_http_is_a_string_of_redis(redis, client, key):
    assert client.request("PUT", f"/store/{key}", {}, b"41").status == 201
    assert redis("INCR", key) == 42
