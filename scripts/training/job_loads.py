"""The training for job queues, in the three ways in which libraries build them: scripts, lists and streams."""

import json
from random import Random

from support.resp import encode
from support.server import Server
from training.clients import Command, checked, connections, send_from_crowds, text

KEYS = [f"mail:{name}" for name in ("last", "settings", "waiting", "running", "done", "later", "log", "signal")]
PREAMBLE = """
local last, settings, waiting, running, done, later, log, signal = unpack(KEYS)
local function note(event, id)
  local length = redis.call('HGET', settings, 'log length') or 2000
  redis.call('XADD', log, 'MAXLEN', '~', length, '*', 'event', event, 'id', id)
end
"""
ADD = """
local id = redis.call('INCR', last)
local options = cmsgpack.unpack(cmsgpack.pack(cjson.decode(ARGV[2])))
if redis.call('EXISTS', 'mail:' .. id) == 1 then return redis.error_reply('ERR duplicate') end
redis.call('HMSET', 'mail:' .. id, 'body', ARGV[1], 'options', cjson.encode(options), 'tries', 0, 'added', ARGV[3])
note('added', id)
if options.delay > 0 then
  redis.call('ZADD', later, ARGV[3] + options.delay, id)
else
  redis.call('LPUSH', waiting, id)
end
if not redis.call('HMGET', settings, 'paused', 'rate')[1] then redis.call('ZADD', signal, 0, 'work') end
return tostring(id)
"""
WORK = """
local now = tonumber(ARGV[2])
local due = redis.call('ZRANGEBYSCORE', later, 0, now, 'LIMIT', 0, 50)
if #due > 0 then
  redis.call('ZREM', later, unpack(due))
  redis.call('LPUSH', waiting, unpack(due))
end
local id = redis.call('RPOPLPUSH', waiting, running)
if not id then return {redis.call('LLEN', running), redis.call('ZCARD', later)} end
local job = string.format('mail:%s', id)
redis.call('SET', job .. ':lease', ARGV[1], 'PX', 20000)
redis.call('HINCRBY', job, 'tries', 1)
note('begun', id)
local oldest = redis.call('LINDEX', running, 5)
if oldest and redis.call('GET', 'mail:' .. oldest .. ':lease') then
  redis.call('DEL', 'mail:' .. oldest .. ':lease')
  redis.call('SREM', 'mail:stalled', oldest)
  redis.call('LREM', running, -1, oldest)
  redis.call('HSET', 'mail:' .. oldest, 'result', 'sent', 'ended', now)
  redis.call('ZADD', done, now, oldest)
  note('done', oldest)
  for _, old in ipairs(redis.call('ZREVRANGE', done, 300, -1)) do redis.call('DEL', 'mail:' .. old) end
  redis.call('ZREMRANGEBYRANK', done, 0, -301)
end
return {redis.call('HGETALL', job), id}
"""
THROTTLE = """
local used = tonumber(redis.call('GET', KEYS[1]) or 0)
if used >= tonumber(ARGV[1]) then return {0, redis.call('PTTL', KEYS[1])} end
redis.call('INCR', KEYS[1])
redis.call('PEXPIRE', KEYS[1], 30000, 'NX')
return {1, used}
"""


def job(chance: Random) -> str:
    return json.dumps({"to": f"{text(chance, 20)}@example.org", "text": text(chance, 900)})


def jobs_in_scripts(server: Server, chance: Random) -> None:
    with connections(server, 1) as (client,):
        add, work, throttle = (
            checked(client("SCRIPT", "LOAD", one)) for one in (PREAMBLE + ADD, PREAMBLE + WORK, THROTTLE)
        )
    now = 1_900_000_000_000

    def adding() -> Command:
        options = json.dumps({"delay": chance.choice([0, 0, 0, 0, 0, 40]), "tries": 3, "tags": ["mail", "news"]})
        return "EVALSHA", add, len(KEYS), *KEYS, job(chance), options, now

    def working() -> Command:
        nonlocal now
        now += 1
        return "EVALSHA", work, len(KEYS), *KEYS, text(chance, 40), now

    for command in adding, working, lambda: chance.choice([adding, working])():
        send_from_crowds(server, command, rounds=10)
    send_from_crowds(server, lambda: ("EVALSHA", throttle, 1, f"throttle:{chance.randrange(200)}", 15), rounds=10)


def jobs_in_lists(server: Server, chance: Random) -> None:
    """The workers wait before the jobs arrive."""
    ways: list[tuple[Command, Command]] = [
        (("BRPOP", "urgent", "tasks", 60), ("LPUSH", "tasks")),
        (("BLMOVE", "tasks", "taken", "RIGHT", "LEFT", 60), ("LPUSH", "tasks")),
        (("BZPOPMIN", "timers", 60), ("ZADD", "timers", 5)),
    ]
    with connections(server, 7) as (producer, *workers):
        for _ in range(150):
            wait, push = chance.choice(ways)
            for worker in workers:
                worker.send(encode(*wait))
            for number in range(len(workers)):
                commands = [("MULTI",), ("SADD", "queues", "tasks"), (*push, f"{number}:{job(chance)}"), ("EXEC",)]
                checked(producer.pipeline(commands)[-1])
            for worker in workers:
                checked(worker.read())


def jobs_in_streams(server: Server, chance: Random) -> None:
    with connections(server, 1) as (client,):
        checked(client("XGROUP", "CREATE", "orders", "packers", 0, "MKSTREAM"))
        send_from_crowds(server, lambda: ("XADD", "orders", "*", "order", job(chance)), rounds=15)
        for _ in range(600):
            read = "XREADGROUP", "GROUP", "packers", f"p{chance.randrange(4)}", "COUNT", chance.choice([1, 10])
            ((_, entries),) = checked(client(*read, "BLOCK", 1000, "STREAMS", "orders", ">"))
            checked(client("XACK", "orders", "packers", *(entry[0] for entry in entries)))
        checked(client("XRANGE", "orders", "-", "+"))
