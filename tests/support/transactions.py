"""Operations of POST /batch, and ways to send them."""

import json
import uuid


def add(key, amount=1, **more):
    return {"op": "add", "key": key, "amount": amount, **more}


def put(key, value, **more):
    return {"op": "put", "key": key, "value": value, **more}


def get(key):
    return {"op": "get", "key": key}


def delete(key, **more):
    return {"op": "delete", "key": key, **more}


def touch(key, **more):
    return {"op": "touch", "key": key, **more}


def check(key, **condition):
    return {"op": "check", "key": key, **condition}


def once():
    return {"Idempotency-Key": uuid.uuid4().hex}


def send(client, operations, headers=None, **members):
    body = json.dumps({**members, "operations": list(operations)}).encode()
    return client.request("POST", "/batch", {"Content-Type": "application/json", **(headers or {})}, body)


def atomically(client, *operations, headers=None):
    return send(client, operations, headers, atomic=True)


def results_of(response):
    assert response.status == 200, repr(response)
    return response.json()["results"]


def alone(client, operation, headers=None):
    """The result of a batch of one."""
    return results_of(send(client, [operation], headers))[0]


def values(client, *keys):
    """From one moment. None: the key has no value."""
    return [result.get("value") for result in results_of(atomically(client, *map(get, keys)))]
