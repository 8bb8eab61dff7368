"""The loads of the Redis port. Commands that semicolons join leave the data as large as it was, and are one call."""

import hashlib
from collections.abc import Iterable
from dataclasses import replace

from lib.processes import Failed
from lib.wide_loads.data import Data
from lib.wide_loads.load import Load, Round
from support.resp import Error, RespConnection, encode

RATIO_MAX = 3
RATIO_MAX_FOR_ALL_KEYS = 5
SCRIPT = "return redis.call('hget', KEYS[1], ARGV[1])"
SHA = hashlib.sha1(SCRIPT.encode(), usedforsecurity=False).hexdigest()
ENDS_CONNECTION = ("MONITOR", "QUIT")
ALWAYS_FAILS = ("AUTH", "CLUSTER", "READONLY", "READWRITE")  # There is no password, and no Redis Cluster.
WHOLE_MEMBERS_PER_ROUND = 2000

PARTIAL = """
GET {key} | MGET {key} {other_key} | SET {key} {value} | SET {key} {value} EX 9000 | SETEX {key} 9000 {value}
PSETEX {key} 9000000 {value} | MSET {key} {value} {other_key} {value} | GETSET {key} {value} | GETEX {key} EX 9000
SETNX {new} {value}; DEL {new} | MSETNX {new} {value}; UNLINK {new} | GETDEL {key}; SET {key} {value}
INCR {counter} | DECR {counter} | INCRBY {counter} 5 | DECRBY {counter} 5 | INCRBYFLOAT {counter}:float 0.5
STRLEN {string} | GETRANGE {string} 100 199 | SUBSTR {string} -100 -1 | SETRANGE {string} {offset} {rank}
APPEND {string} x | GETBIT {bitmap} {offset} | SETBIT {bitmap} {offset} 1; SETBIT {bitmap} {offset} 0
BITFIELD {bitmap} INCRBY u8 {offset} 1 | BITFIELD_RO {bitmap} GET u8 {offset} | BITCOUNT {bitmap} 100 199
BITPOS {bitmap} 1 {offset} | LCS {key} {other_key}
PFADD {hll} {member} | PFCOUNT {hll}
EXISTS {key} | EXISTS {string} | TYPE {hash} | TOUCH {key} | TTL {key} | PTTL {string} | EXPIRETIME {key}
PEXPIRETIME {key} | EXPIRE {key} 9000 | PEXPIRE {hash} 9000000; PERSIST {hash} | EXPIREAT {key} 9000000000
PEXPIREAT {string} 9000000000000; PERSIST {string} | RENAME {hash} {new}; RENAMENX {new} {hash}
MOVE {set} 1; SELECT 1; MOVE {set} 0; SELECT 0 | OBJECT ENCODING {hash} | MEMORY USAGE {hash}
DBSIZE | INFO | RANDOMKEY | SCAN 0 COUNT 100
HGET {hash} {member} | HMGET {hash} {member} {other_member} | HEXISTS {hash} {member} | HSTRLEN {hash} {member}
HLEN {hash} | HRANDFIELD {hash} | HSCAN {hash} 0 COUNT 100 | HSET {hash} {member} {rank} | HMSET {hash} {member} {rank}
HINCRBY {hash} {member} 1 | HINCRBYFLOAT {hash} {member} 1 | HSETNX {hash} {new} 1; HDEL {hash} {new}
SISMEMBER {set} {member} | SMISMEMBER {set} {member} {other_member} | SCARD {set} | SRANDMEMBER {set}
SSCAN {set} 0 COUNT 100 | SADD {set} {new}; SREM {set} {new} | SMOVE {set} {new} {member}; SMOVE {new} {set} {member}
SINTER {set} {few} | SDIFF {few} {set} | SINTERCARD 2 {set} {other_set} LIMIT 10
LLEN {list} | LINDEX {list} {rank} | LRANGE {list} 0 9 | LSET {list} {rank} {member}
LPUSH {list} {member}; RPOP {list} | RPUSH {list} {member}; LPOP {list} | LPUSHX {list} {member}; BRPOP {list} 1
RPUSHX {list} {member}; BLPOP {list} 1 | RPUSH {list} {member}; LMPOP 1 {list} LEFT
RPUSH {list} {member}; BLMPOP 1 1 {list} LEFT | RPUSH {list} {member}; LTRIM {list} 1 -1
LMOVE {list} {list} LEFT RIGHT | BLMOVE {list} {list} LEFT RIGHT 1 | RPOPLPUSH {list} {list}
BRPOPLPUSH {list} {list} 1
LPUSH {list} {new}; LPOS {list} {new}; LINSERT {list} AFTER {new} {new}; LREM {list} 2 {new}
ZSCORE {zset} {member} | ZMSCORE {zset} {member} {other_member} | ZCARD {zset} | ZRANK {zset} {member}
ZREVRANK {zset} {member} | ZCOUNT {zset} 0 {rank} | ZLEXCOUNT {words} - [{member} | ZRANDMEMBER {zset}
ZRANGE {zset} 0 9 WITHSCORES | ZREVRANGE {zset} 0 9 | ZRANGEBYSCORE {zset} {rank} +inf LIMIT 0 10
ZREVRANGEBYSCORE {zset} {rank} -inf LIMIT 0 10 | ZRANGEBYLEX {words} [{member} + LIMIT 0 10
ZREVRANGEBYLEX {words} [{member} - LIMIT 0 10 | ZSCAN {zset} 0 COUNT 100 | ZRANGESTORE {target} {zset} 0 9
ZINCRBY {zset} 1 {member} | ZADD {zset} {rank} {new}; ZREM {zset} {new} | ZADD {zset} -1 {new}; ZPOPMIN {zset}
ZADD {zset} inf {new}; ZPOPMAX {zset} | ZADD {zset} -1 {new}; BZPOPMIN {zset} 1
ZADD {zset} inf {new}; BZPOPMAX {zset} 1
ZADD {zset} -1 {new}; ZMPOP 1 {zset} MIN | ZADD {zset} -1 {new}; BZMPOP 1 1 {zset} MIN
ZADD {zset} -1 {new}; ZREMRANGEBYRANK {zset} 0 0 | ZADD {zset} -1 {new}; ZREMRANGEBYSCORE {zset} -1 -1
ZADD {words} 0 {new}; ZREMRANGEBYLEX {words} [{new} [{new} | ZINTERCARD 2 {zset} {other_zset} LIMIT 10
GEOPOS {places} {member} | GEOHASH {places} {member} | GEODIST {places} {member} {other_member}
GEOADD {places} 9 38 {new}; ZREM {places} {new} | GEOSEARCH {places} FROMMEMBER {member} BYRADIUS {radius} km
GEOSEARCHSTORE {target} {places} FROMMEMBER {member} BYRADIUS {radius} km | GEORADIUS {places} 9 38 {radius} km
GEORADIUS_RO {places} 9 38 {radius} km | GEORADIUSBYMEMBER {places} {member} {radius} km
GEORADIUSBYMEMBER_RO {places} {member} {radius} km
XLEN {stream} | XRANGE {stream} {id} + COUNT 10 | XREVRANGE {stream} {id} - COUNT 10
XREAD COUNT 10 STREAMS {stream} {id}
XINFO STREAM {stream} | XINFO GROUPS {stream} | XPENDING {stream} group | XPENDING {stream} group {id} + 10
XCLAIM {stream} group worker 0 {id} | XAUTOCLAIM {stream} group worker 0 {id} COUNT 10
XGROUP CREATE {stream} {new} $; XGROUP DESTROY {stream} {new} | XSETID {stream} {size}-0
XACK {stream} group {id}; XCLAIM {stream} group worker 0 {id} FORCE
XADD {moving_stream} * job {member}; XTRIM {moving_stream} MAXLEN {size}
XADD {moving_stream} MAXLEN {size} * job {member}; XREADGROUP GROUP group worker COUNT 1 NOACK STREAMS {moving_stream} >
XADD {new} 1-0 job {member}; XDEL {new} 1-0; DEL {new}
MULTI; INCR {counter}; EXEC | MULTI; DISCARD | WATCH {key}; UNWATCH
EVAL SOURCE 1 {hash} {member} | EVAL_RO SOURCE 1 {hash} {member} | EVALSHA SHA 1 {hash} {member}
EVALSHA_RO SHA 1 {hash} {member} | SCRIPT EXISTS SHA
PUBLISH {key} {value} | SPUBLISH {key} {value} | SUBSCRIBE {key}; UNSUBSCRIBE {key}
PSUBSCRIBE {key}; PUNSUBSCRIBE {key}
SSUBSCRIBE {key}; SUNSUBSCRIBE {key} | PUBSUB NUMSUB {key}
PING | ECHO {value} | TIME | ROLE | HELLO 2 | RESET | WAIT 0 0 | ACL WHOAMI | CLIENT ID | CLIENT LIST | COMMAND COUNT
CONFIG GET timeout | MODULE LIST | SLOWLOG LEN | AUTH {member} | CLUSTER INFO | READONLY | READWRITE | MONITOR | QUIT
"""

# A HyperLogLog has another form when it is small, so these count as whole, too.
WHOLE = """
GET {string} | BITCOUNT {bitmap} | BITOP XOR {target} {bitmap} {string} | COPY {hash} {target} REPLACE
PFCOUNT {hll} {other_hll} | PFMERGE {target}:hll {hll} {other_hll}
HGETALL {hash} | HKEYS {hash} | HVALS {hash} | SMEMBERS {set} | LRANGE {list} 0 -1 | LPOS {list} {new}
ZRANGE {zset} 0 -1 WITHSCORES | ZRANGESTORE {target} {zset} 0 -1 | XRANGE {stream} - +
SINTER {set} {other_set} | SUNION {set} {other_set} | SDIFF {set} {other_set} | SINTERCARD 2 {set} {other_set}
SINTERSTORE {target} {set} {other_set} | SUNIONSTORE {target} {set} {other_set} | SDIFFSTORE {target} {set} {other_set}
ZINTER 2 {zset} {other_zset} | ZUNION 2 {zset} {other_zset} | ZDIFF 2 {zset} {other_zset}
ZINTERSTORE {target} 2 {zset} {other_zset} | ZUNIONSTORE {target} 2 {zset} {other_zset}
ZDIFFSTORE {target} 2 {zset} {other_zset} | SORT {list} ALPHA | SORT_RO {set} ALPHA LIMIT 0 10
"""


def loads_in(table: str, *, is_whole: bool) -> list[Load]:
    texts = [text.strip() for line in table.strip().splitlines() for text in line.split("|")]
    return [Load(text, text, is_whole, ratio_max=RATIO_MAX) for text in texts]


LOADS = [
    *loads_in(PARTIAL, is_whole=False),
    *loads_in(WHOLE, is_whole=True),
    *(
        replace(load, peer=load.text, ratio_max=load.ratio_max or RATIO_MAX)
        for load in (
            Load("SPOP {set}", refills="set"),
            Load("DEL {set}", is_whole=True, refills="set"),
            Load("KEYS {keys}*", is_whole=True, ratio_max=RATIO_MAX_FOR_ALL_KEYS),
            Load("FLUSHDB", is_whole=True, refills="keys"),
            Load("FLUSHALL", is_whole=True, refills="keys"),
        )
    ),
]


def commands_in(text: str) -> list[list[str]]:
    script_words = {"SOURCE": SCRIPT, "SHA": SHA}
    return [[script_words.get(word, word) for word in command.split()] for command in text.split(";")]


class RedisPort:
    def __init__(self, data: Data, port: int, pipeline: int) -> None:
        self._data = data
        self._address = ("127.0.0.1", port)
        self._pipeline = pipeline
        data.redis("SCRIPT", "LOAD", SCRIPT)

    def offered(self) -> set[str]:
        return {name.decode().upper() for name, *_ in self._data.redis("COMMAND")}

    def covered_by(self, load: Load) -> Iterable[str]:
        return (command[0] for command in commands_in(load.text))

    def prepare(self, load: Load) -> Round:
        if load.text in ENDS_CONNECTION:
            return lambda: self._send_alone(load.text)
        calls = self._pipeline
        if load.is_whole:
            calls = 1 if load.refills else max(1, min(calls, WHOLE_MEMBERS_PER_ROUND // self._data.size))
        commands = [command for _ in range(calls) for command in commands_in(self._data.expand(load.text))]
        request = b"".join(encode(*command) for command in commands)

        def send() -> int:
            self._data.redis.send(request)
            for command in commands:
                answer = self._data.redis.read()
                if isinstance(answer, Error) and command[0] not in ALWAYS_FAILS:
                    raise Failed(f"{command[0]}: {answer.text}")
            return calls

        return send

    def _send_alone(self, command: str) -> int:
        with RespConnection(self._address) as redis:
            redis(command)
        return 1

    def client_nanoseconds(self) -> int:
        return 0

    def close(self) -> None:
        """The connection belongs to the data."""
