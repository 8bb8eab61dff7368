"""Commands in the shapes that applications send at their start and in their scripts, with the answers of a real Redis.

The scripts are short ones of our own, with the commands and conversions that those of the application use.
"""

import shlex
from typing import Any

import pytest

from support.pubsub import Sides
from support.real_redis import RealRedis
from support.redis_differences import in_order
from support.resp import Error, RespConnection
from support.resp_checks import Connect

# A line is a command. "~" before it means that the order of its answer does not matter.
SHAPES = {
    "Argo CD": """
        SET revoked|a '' EX 600
        PUBLISH new-revoked a
        SCAN 0 MATCH revoked|*""",
    "BookWyrm": """
        MULTI
        ZADD feed 1.7e9 1 1700000001.25 2 1700000002 3
        ZREMRANGEBYRANK feed 0 -3
        ZREM feed -1 2
        EXEC
        ZREVRANGE feed 0 -1 WITHSCORES""",
    "Discourse": """
        WATCH mutex
        GET mutex
        MULTI
        SET mutex 1700000060
        EXPIRE mutex 60
        EXEC
        EVAL "local id = redis.call('INCR', KEYS[1]) local text = string.format('%i|%s', id, ARGV[1]) \
              redis.call('ZADD', KEYS[2], id, text) redis.call('PUBLISH', KEYS[3], text) \
              redis.call('ZREMRANGEBYSCORE', KEYS[2], 1, id - 1000) return text" 3 id backlog channel hello
        ZRANGEBYSCORE backlog 1 +inf
        KEYS back*log""",
    "ERPNext": """
        AUTH default unchecked
        PING""",
    "GitLab": """
        SET lease id NX EX 600
        EVAL "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('EXPIRE', KEYS[1], ARGV[2]) return ARGV[1] end" \
            1 lease id 900
        EVAL "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end" 1 lease id
        TTL lease""",
    "Harbor": """
        EVAL "local old = redis.call('HMGET', KEYS[1], 'revision', 'ack') \
              redis.call('HSET', KEYS[1], 'ack', cjson.encode({status = ARGV[1], revision = tonumber(ARGV[2]), \
              at = tonumber(old[1])})) return redis.call('HINCRBY', KEYS[2], 'job', -1)" 2 stats track Done 1700000000
        EVAL "local ack = cjson.decode(redis.call('HGET', KEYS[1], 'ack')) return {ack.status, ack.revision, ack.at}" \
            1 stats
        EVAL "local job = redis.call('RPOPLPUSH', KEYS[1], KEYS[2]) return job and {job} or nil" 2 busy queue""",
    "Laravel Horizon": """
        EVAL "redis.call('HSETNX', KEYS[1], 'count', 0) local old = redis.call('HMGET', KEYS[1], 'count', 'mean') \
              return redis.call('HMSET', KEYS[1], 'count', old[1] + 1, 'mean', ARGV[1] / 4)" 1 metrics 10.5
        HMGET metrics count mean
        ZADD recent -1700000000.5 a -1700000001.5 b
        EVAL "local page = redis.call('ZSCAN', KEYS[1], ARGV[1]) for i = 1, #page[2], 2 do \
              redis.call('ZREM', KEYS[1], page[2][i]) end return {#page[2], page[1]}" 1 recent 0""",
    "Mastodon": """
        PFADD logins:1 7 8 9
        EXPIRE logins:1 15778476
        PFCOUNT logins:1 logins:2
        MGET statuses:1 statuses:2""",
    "MISP": """
        SELECT 13
        UNLINK ''
        SET misp:a 1
        SCAN 0 MATCH misp:* COUNT 1000
        UNLINK misp:a""",
    "n8n": """
        SET leader main-1 NX
        EXPIRE leader 10
        SET leader main-2 NX
        GET leader""",
    "Nextcloud": """
        EVALSHA 0000000000000000000000000000000000000000 1 lock 1
        EVAL "return redis.call('EXISTS', KEYS[1]) == 1 and redis.call('DECRBY', KEYS[1], ARGV[1]) or 'none'" 1 lock 1
        SET files/a 1 NX EX 86400
        SETEX files/b 2592000 '"text"'
        ~KEYS files/*
        DEL""",
    "Nitter": """
        MSET p:a 1 rss:a 1
        SCAN 0 MATCH p:* COUNT 100000
        CONFIG SET hash-max-ziplist-entries 1000""",
    "NodeBB": """
        MULTI
        HGETALL user:1
        SISMEMBER group 1
        ZSCORE topics 1
        EXEC
        HINCRBY global nextUid 1""",
    "Outline": """
        CLIENT SETNAME outline:1:client
        PING""",
    "Overleaf": """
        MULTI
        SET check:{host=a:pid=1} value EX 60
        EXEC
        MULTI
        GET check:{host=a:pid=1}
        DEL check:{host=a:pid=1}
        EXEC""",
    "Paperless-ngx": """
        PING
        RPUSH asgi:a 1 2
        EVAL "local keys = redis.call('KEYS', ARGV[1]) \
              return redis.call('DEL', unpack(keys, 1, math.min(5000, #keys)))" 0 asgi:*""",
    "PostHog": """
        EVAL "redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', tonumber(ARGV[1])) \
              redis.call('ZADD', KEYS[1], ARGV[1] + 600, ARGV[2]) return redis.call('ZCARD', KEYS[1])" \
            1 running 1700000000 task
        ZSCORE running task""",
    "SearXNG": """
        EVAL "local now = redis.call('TIME') redis.call('ZADD', KEYS[1], now[1], now[1] .. now[2]) \
              return redis.call('ZCOUNT', KEYS[1], 0, now[1] + 1)" 1 window
        EVAL "local now = redis.call('TIME') redis.call('ZADD', KEYS[1], now[1], now[1] .. now[2]) \
              return redis.call('ZCOUNT', KEYS[1], 0, now[1] + 1)" 1 window
        EVAL "for _, name in ipairs(redis.call('KEYS', ARGV[1])) do redis.call('EXPIRE', name, 0) end" 0 win*
        EXISTS window""",
    "Sentry": """
        EVAL "return {(redis.call('GET', KEYS[1]) or 0) + 1 > 0, false, true}" 1 quota
        EVAL "redis.call('HSET', KEYS[1], 'level', 1.5, 'drip', tonumber(ARGV[1])) return 10, 2.5, nil" \
            1 bucket 1700000000.25
        HMGET bucket level drip""",
    "Tube Archivist": """
        CONFIG GET timeout
        CONFIG SET timeout 3600
        CONFIG GET timeout""",
    "Zulip": """
        MULTI
        SET token {}
        EXPIRE token 15
        EXEC
        GET token""",
}
# The status pages of Chatwoot, Mastodon and NodeBB show these.
INFO_FIELDS = "redis_version connected_clients maxclients used_memory used_memory_human maxmemory maxmemory_policy"


def answer_to(redis: RespConnection, line: str) -> Any:
    answer = redis(*shlex.split(line.lstrip("~")))
    return in_order(answer) if line.startswith("~") else answer


@pytest.mark.parametrize("application", SHAPES)
def test_both_servers_answer_alike(
    own_pair: Sides, real_peer: RealRedis, connect_redis: Connect, application: str
) -> None:
    ours, theirs = connect_redis(own_pair.sending), connect_redis(real_peer)
    assert ours.pipeline([("SELECT", 1), ("FLUSHDB",)]) == theirs.pipeline([("SELECT", 1), ("FLUSHDB",)])
    for line in map(str.strip, SHAPES[application].strip().splitlines()):
        our, their = answer_to(ours, line), answer_to(theirs, line)
        if isinstance(our, Error) and isinstance(their, Error) and line.startswith(("EVALSHA", "DEL")):
            our, their = our.text.split()[0], their.text.split()[0]
        assert our == their and not isinstance(our, Error), line


def test_info_has_what_status_pages_show(either: Sides, connect_redis: Connect) -> None:
    lines = connect_redis(either.sending)("INFO").decode().splitlines()
    assert set(INFO_FIELDS.split()) - {line.split(":")[0] for line in lines} == set()
