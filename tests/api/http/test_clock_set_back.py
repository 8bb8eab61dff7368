"""The server's clock was an hour ahead and was set back. Keys of that time have versions that are an hour ahead."""
from support.wait import until


def test_such_keys_can_be_written_and_expire_in_time(start_server, make_client, tmp_path, key):
    ahead = start_server("--test-clock-offset", "1h", data=tmp_path)
    assert make_client(ahead).put(key, b"x").status == 201
    ahead.stop()
    client = make_client(start_server(data=tmp_path))
    current = client.head(key).header("ETag")
    written = client.put(key, b"mine", {"If-Match": current, "Armazem-TTL": "600"})
    assert written.status == 200, written
    assert client.put(key, b"of another", {"If-None-Match": "*"}).status == 412, "it is still there"
    assert client.put(key, b"brief", {"If-Match": written.header("ETag"), "Armazem-TTL": "1"}).status == 200
    until(lambda: client.get(key).status == 404, 10, "it expires after 1 s")
    assert client.put(key, b"of another", {"If-None-Match": "*"}).status == 201
    assert client.delete(key, {"If-Match": client.head(key).header("ETag")}).status == 204
