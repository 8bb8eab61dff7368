"""Jobs and commands in the form that Celery's transport sends."""

import json

from support.resp import encode


def celery_job(tag: str, size: int = 500) -> bytes:
    return json.dumps({"body": "j" * size, "properties": {"body_encoding": "base64", "delivery_tag": tag}}).encode()


def copy_of(tag: str, job: bytes) -> bytes:
    commands = [("ZADD", "unacked_index", 1, tag), ("HSET", "unacked", tag, b'[%b, "", "celery"]' % job)]
    return b"".join(encode(*command) for command in [("MULTI",), *commands, ("EXEC",)])
