"""Two API processes whose clocks differ by five seconds: writes that follow each other through alternating processes are
never lost and never reordered, whichever of the two is ahead."""
import uuid

import pytest

from support.client import Client

WRITES = 40


@pytest.mark.parametrize("first,second", [("-5s", "0ms"), ("0ms", "-5s"), ("5s", "0ms"), ("-5s", "5s")])
def test_sequential_writes_through_skewed_clocks(cluster, first, second):
    key = f"skew-{uuid.uuid4().hex}"
    with cluster.another_api("--test-clock-offset", first) as one, cluster.another_api("--test-clock-offset", second) as two:
        clients = [Client(one.address), Client(two.address), Client(cluster.front())]
        versions = []
        for number in range(WRITES):
            writer = clients[number % 2]
            response = writer.put(key, str(number).encode())
            assert response.status in (200, 201), repr(response)
            versions.append(response.header("Armazem-Version"))
            for reader in clients:
                seen = reader.get(key, {"Cache-Control": "no-cache"}, "?raw")
                assert int(seen.body) == number, f"write {number} was answered {response.status} and is not there"
        assert versions == sorted(versions) and len(set(versions)) == WRITES

        deleted = clients[1].delete(key)
        assert deleted.status == 204, repr(deleted)
        for reader in clients:
            assert reader.get(key, {"Cache-Control": "no-cache"}).status == 404
        for client in clients:
            client.close()
