"""The dumps and logs that several versions of Redis and Valkey wrote for the same data give that data."""

import json
import os
import shutil
from pathlib import Path
from typing import Any

import pytest

from support.redis_volume import Volume
from support.resp import RespConnection

SAMPLES = os.environ.get("ARMAZEM_REDIS_SAMPLES")
SERVERS = ["redis-6.2.6", "redis-7.0.15", "redis-7.2.11", "redis-7.4.7", "redis-8.6.2", "redis-8.8.0", "valkey-9.1.0"]


def as_text(answer: Any) -> Any:
    """In expected.json, each character stands for one byte."""
    if isinstance(answer, list):
        return [as_text(item) for item in answer]
    return answer.decode("latin-1") if isinstance(answer, bytes) else answer


def pairs(words: list[Any]) -> list[list[Any]]:
    return [words[index : index + 2] for index in range(0, len(words), 2)]


def stream_of(redis: RespConnection, name: bytes) -> object:
    stream = dict(pairs(as_text(redis("XINFO", "STREAM", name, "FULL", "COUNT", 0))))
    groups = {}
    for words in stream["groups"]:
        group = dict(pairs(words))
        groups[group["name"]] = {
            "last_id": group["last-delivered-id"],
            "consumers": sorted(dict(pairs(consumer))["name"] for consumer in group["consumers"]),
            "pending": [[entry, consumer, deliveries] for entry, consumer, _, deliveries in group["pending"]],
        }
    return {"entries": stream["entries"], "last_id": stream["last-generated-id"], "groups": groups}


def key_of(redis: RespConnection, name: bytes) -> dict[str, object]:
    readers = {
        "string": lambda: as_text(redis("GET", name)),
        "list": lambda: as_text(redis("LRANGE", name, 0, -1)),
        "set": lambda: sorted(as_text(redis("SMEMBERS", name))),
        "hash": lambda: sorted(pairs(as_text(redis("HGETALL", name)))),
        "zset": lambda: [
            [member, str(float(score))] for member, score in pairs(as_text(redis("ZRANGE", name, 0, -1, "WITHSCORES")))
        ],
        "stream": lambda: stream_of(redis, name),
    }
    kind = redis("TYPE", name)
    key = {"type": kind, "value": readers[kind]()}
    if (expiry := redis("PEXPIRETIME", name)) > 0:
        key["expires_at_ms"] = expiry
    return key


@pytest.mark.skipif(not SAMPLES, reason="set ARMAZEM_REDIS_SAMPLES to the folder of sample files")
@pytest.mark.parametrize("server", SERVERS)
@pytest.mark.parametrize("appendonly", ["no", "yes"], ids=["dump", "aof"])
def test_a_sample(volume: Volume, server: str, appendonly: str) -> None:
    other_kind = shutil.ignore_patterns("dump.rdb" if appendonly == "yes" else "appendonly*")
    shutil.copytree(Path(SAMPLES, server), volume.path, ignore=other_kind, dirs_exist_ok=True)
    volume.path.chmod(0o700)
    found = {}
    with volume.ours("--appendonly", appendonly) as redis:
        for database in range(16):
            redis("SELECT", database)
            found |= {f"{database}/{as_text(name)}": key_of(redis, name) for name in redis("KEYS", "*")}
    assert found == json.loads(Path(SAMPLES, "expected.json").read_text())
