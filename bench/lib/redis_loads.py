"""Loads for a server of the Redis protocol, made by redis-benchmark and go-ycsb."""

import csv
import hashlib
import re
import socket
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from itertools import islice
from typing import Any

from lib.processes import Failed, Processes
from lib.redis_servers import RedisServer

CONNECTIONS = 50
KEYS = 100_000
HASHES = 10_000
VALUE = "v" * 100
RUN_SECONDS_MAX = 600
BACKGROUND_SECONDS_MAX = 3600
# A fixed window, as rate limiters for Redis have it.
LIMITER = (
    "local n = redis.call('incrby', KEYS[1], 1) if n == 1 then redis.call('expire', KEYS[1], ARGV[1]) end return n"
)
LIMITER_SHA = hashlib.sha1(LIMITER.encode(), usedforsecurity=False).hexdigest()
TEN_FIELDS = tuple(word for number in range(10) for word in (f"field{number}", "v" * 10))

Sample = dict[str, Any]
Command = tuple[str, ...]


@dataclass(frozen=True)
class Load:
    label: str
    command: Command
    pipeline: int = 1
    connections: int = CONNECTIONS
    keys: int = KEYS


SET = ("SET", "key:__rand_int__", VALUE)
SET_EX = ("SET", "session:__rand_int__", VALUE, "EX", "3600")
SET_NEW = ("SET", "new:__rand_int__", VALUE, "EX", "1")
# Values that differ, because compression would make equal ones vanish from the disk.
SET_VARIED = ("SET", "key:__rand_int__", "__rand_int__" * 8 + "vvvv")
GET = ("GET", "key:__rand_int__")
LOADS = {
    "set": Load("SET", SET),
    "set-16": Load("SET in pipelines of 16", SET, pipeline=16),
    "set-ex": Load("SET with EX", SET_EX),
    "set-ex-16": Load("SET with EX in pipelines of 16", SET_EX, pipeline=16),
    "set-ex-new-16": Load("SET with EX 1 of new keys in pipelines of 16", SET_NEW, pipeline=16, keys=2_000_000_000),
    "incr": Load("INCR of one key", ("INCR", "counter")),
    "incr-16": Load("INCR of one key in pipelines of 16", ("INCR", "counter"), pipeline=16),
    "get": Load("GET", GET),
    "get-16": Load("GET in pipelines of 16", GET, pipeline=16),
    "set-alone": Load("SET from one client", SET, connections=1),
    "set-large": Load("SET of 64 KiB", ("SET", "large:__rand_int__", "__rand_int__" * 5461), keys=1000),
    "set-8": Load("SET from eight clients", SET, connections=8),
    "hset": Load("HSET of one field in ten", ("HSET", "hash:__rand_int__", "field3", "__rand_int__"), keys=HASHES),
    "hgetall": Load("HGETALL of ten fields", ("HGETALL", "hash:__rand_int__"), keys=HASHES),
    "limiter": Load("a rate limiter's script", ("EVALSHA", LIMITER_SHA, "1", "limit:__rand_int__", "60"), keys=HASHES),
}


def encode(command: Command) -> bytes:
    return (f"*{len(command)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in command)).encode()


def send_all(server: RedisServer, commands: Iterable[Command]) -> None:
    """For commands that are answered with a status, a number or a string of one line."""
    rest = iter(commands)
    with socket.create_connection(("127.0.0.1", server.port), 60) as connection, connection.makefile("rb") as answers:
        while some := list(islice(rest, 200)):
            connection.sendall(b"".join(map(encode, some)))
            for command in some:
                answer = answers.readline()
                if answer[:1] not in (b"+", b":", b"$"):
                    raise Failed(f"{server.name} answers {command[0]} with {answer!r}")
                if answer.startswith(b"$"):
                    answers.readline()


def strings(count: int, value_of: Callable[[int], str] = lambda _: VALUE) -> Iterator[Command]:
    """Writes the keys that redis-benchmark asks for."""
    for first in range(0, count, 50):
        numbers = range(first, min(first + 50, count))
        yield ("MSET", *(word for number in numbers for word in (f"key:{number:012}", value_of(number))))


def fill(server: RedisServer) -> None:
    send_all(server, strings(KEYS))
    send_all(server, (("HSET", f"hash:{number:012}", *TEN_FIELDS) for number in range(HASHES)))
    send_all(server, [("SCRIPT", "LOAD", LIMITER)])


def benchmark_command(server: RedisServer, load: Load, requests: int) -> list[object]:
    command = ["redis-benchmark", "-h", "127.0.0.1", "-p", server.port, "--csv", "-n", requests]
    return [*command, "-c", load.connections, "-P", load.pipeline, "-r", load.keys, *load.command]


def run_benchmark(processes: Processes, server: RedisServer, load: Load, requests: int) -> Sample:
    """redis-benchmark ends with an error at the first error that the server answers."""
    said = processes.run("redis-benchmark", benchmark_command(server, load, requests), RUN_SECONDS_MAX)
    row = next(csv.DictReader(line for line in said.splitlines() if line.startswith('"')))
    p99_us = 1000 * float(row["p99_latency_ms"])
    return {"per_second": float(row["rps"]), "p99_us": p99_us, "requests": requests, "invalid": None}


def run_ycsb(processes: Processes, program: str, server: RedisServer, phase: str, properties: dict[str, Any]) -> Sample:
    command = [program, phase, "redis", "--threads", CONNECTIONS, "-p", f"redis.addr=127.0.0.1:{server.port}"]
    command += [word for name, value in properties.items() for word in ("-p", f"{name}={value}")]
    said = processes.run("go-ycsb", command, RUN_SECONDS_MAX)
    took = re.search(r"Run finished, takes (?:(\d+)m(?=\d))?([\d.]+)(m?)s", said)
    tail = re.findall(r"^TOTAL .* 99th\(us\): (\d+)", said, re.MULTILINE)
    if not took or not tail or "_ERROR" in said:
        raise Failed(f"go-ycsb on {server.name}:\n{said[-2000:]}")
    seconds = 60 * int(took[1] or 0) + float(took[2]) / (1000 if took[3] else 1)
    requests = properties["operationcount"]
    return {"per_second": requests / seconds, "p99_us": float(tail[-1]), "requests": requests, "invalid": None}
