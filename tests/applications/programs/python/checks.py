"""Runs the check that the argument names. tests/applications/endpoint.py describes the environment."""

import os
import sys

import pytest

import django
import flask
import flask_limiter
import redis
from django.conf import settings
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache
from django.db import connection, models

PREFIX = os.environ["KEY_PREFIX"]
URL = os.environ["REDIS_URL"]


def check_client(protocol):
    client, other = (redis.Redis.from_url(URL, protocol=protocol, client_name="checks") for _ in range(2))
    text, count = PREFIX + "text", PREFIX + "count"
    assert client.client_info()["resp"] in (protocol, str(protocol))
    assert client.info()["redis_mode"] == "standalone"
    assert client.set(text, b"\0\xff\r\n", ex=3600)
    assert client.mget(text, PREFIX + "absent") == [b"\0\xff\r\n", None]
    assert client.ttl(text) > 3000
    with pytest.raises(redis.ResponseError, match="WRONGTYPE"):
        client.hget(text, "a")

    client.hset(PREFIX + "hash", mapping={"a": 1, "b": 2})
    assert client.hgetall(PREFIX + "hash") == dict(client.hscan_iter(PREFIX + "hash")) == {b"a": b"1", b"b": b"2"}
    client.sadd(PREFIX + "set", "a", "a", "b")
    assert client.smembers(PREFIX + "set") == {b"a", b"b"}
    assert client.rpush(PREFIX + "list", *range(300)) == 300
    assert client.lmpop(1, PREFIX + "list", direction="right", count=2)[1] == [b"299", b"298"]
    scores = {b"player%d" % number: number / 4 for number in range(300)}
    assert client.zadd(PREFIX + "scores", scores) == 300
    assert dict(client.zscan_iter(PREFIX + "scores")) == scores
    assert dict(client.zrange(PREFIX + "scores", 0, -1, withscores=True)) == scores

    many = {f"{PREFIX}many:{i}".encode() for i in range(250)}
    with client.pipeline(transaction=False) as pipe:
        for key in many:
            pipe.set(key, key).get(key)
        assert pipe.execute()[1::2] == list(many)
    assert set(client.scan_iter(PREFIX + "many:*", count=20)) == many

    with client.pipeline() as pipe:
        pipe.watch(count)
        pipe.multi()
        assert pipe.incr(count).execute() == [1]
        pipe.watch(count)
        other.incrby(count, 10)
        pipe.multi()
        with pytest.raises(redis.WatchError):
            pipe.incr(count).execute()
    add = client.register_script(f"return {{redis.call('INCRBY', KEYS[1], ARGV[1]), false}} -- {PREFIX}")
    assert add([count], [100]) == [111, None]


def check_lock():
    client = redis.Redis.from_url(URL)
    first, second = (client.lock(PREFIX + "lock", timeout=600, blocking=False) for _ in range(2))
    assert first.acquire() and not second.acquire()
    assert first.extend(600) and client.ttl(first.name) > 600
    assert first.reacquire() and client.ttl(first.name) <= 600
    first.release()
    assert second.acquire()
    client.set(second.name, "the token of another holder")
    with pytest.raises(redis.exceptions.LockNotOwnedError):
        second.release()


def check_django_cache(backend):
    # clear() is FLUSHDB, so the cache has a database of its own.
    settings.configure(SECRET_KEY=PREFIX, CACHES={"default": {"BACKEND": backend, "LOCATION": f"{URL}/1"}})
    django.setup()
    cache.clear()
    cache.set("order", {"items": ["café"]})
    assert cache.get("order") == {"items": ["café"]}
    assert (cache.add("order", 1), cache.add("count", 1)) == (False, True)
    assert (cache.incr("count", 5), cache.decr("count")) == (6, 5)
    with pytest.raises(ValueError):
        cache.incr("absent")
    cache.set_many({"a": 1, "b": None, "long" * 500: 3}, timeout=600)
    assert cache.get_many(["a", "b", "long" * 500, "absent"]) == {"a": 1, "b": None, "long" * 500: 3}
    assert cache.touch("a", None) and not cache.touch("absent")
    assert cache.incr_version("a") == 2 and cache.get("a", version=2) == 1
    cache.delete_many(["b", "count"])
    assert not cache.has_key("count")

    session = SessionStore()
    session["user"] = "ana"
    session.save()
    session.cycle_key()
    assert SessionStore(session.session_key)["user"] == "ana"

    client = redis.Redis.from_url(URL)
    client.set(PREFIX + "neighbour", "stays")
    cache.clear()
    assert (cache.get("order"), client.get(PREFIX + "neighbour")) == (None, b"stays")


def check_django_redis():
    check_django_cache("django_redis.cache.RedisCache")
    cache.set_many({"page:1": 1, "page:2": 2, "user:1": 3}, timeout=600)
    assert 500 < cache.ttl("page:1") <= 600
    assert cache.persist("page:1") and cache.ttl("page:1") is None
    assert sorted(cache.keys("page:*")) == sorted(cache.iter_keys("page:*")) == ["page:1", "page:2"]
    assert cache.delete_pattern("page:*") == 2 and cache.keys("*") == ["user:1"]
    assert cache.sadd("tags", "a", "b") == 2 and cache.smembers("tags") == {"a", "b"}
    with cache.lock("lock", timeout=600):
        assert not cache.lock("lock").acquire(blocking=False)
    assert not cache.has_key("lock")


def check_cacheops(insideout):
    settings.configure(
        INSTALLED_APPS=["cacheops", "__main__"],
        DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
        CACHEOPS_REDIS=URL,
        CACHEOPS_PREFIX=lambda _query: PREFIX,
        CACHEOPS_INSIDEOUT=insideout,
        CACHEOPS={"__main__.*": {"ops": "all", "timeout": 600}},
    )
    django.setup()
    import cacheops  # It reads the settings when it is imported.

    class Article(models.Model):
        section = models.CharField(max_length=20)
        title = models.TextField()

        class Meta:
            app_label = "__main__"

    def titles():
        return [Article.objects.get(section=section).title for section in ("sport", "politics")]

    with connection.schema_editor() as editor:
        editor.create_model(Article)
    sport, _ = (Article.objects.create(section=section, title="old") for section in ("sport", "politics"))
    assert titles() == ["old", "old"]
    Article.objects.update(title="unnoticed")  # This invalidates nothing, so it shows which answers are cached.
    assert titles() == ["old", "old"]
    sport.title = "new"
    sport.save()
    assert titles() == ["new", "old"]
    cacheops.invalidate_model(Article)
    assert titles() == ["new", "unnoticed"]
    assert Article.objects.count() == 2
    sport.delete()
    assert Article.objects.count() == 1


def check_flask_limiter(strategy):
    app = flask.Flask(__name__)
    limiter = flask_limiter.Limiter(
        lambda: flask.request.args["user"],
        app=app,
        default_limits=["3 per year"],
        storage_uri=URL,
        strategy=strategy,
        storage_options={"key_prefix": PREFIX},  # reset() deletes all keys with this prefix.
        headers_enabled=True,
    )
    app.add_url_rule("/", "index", lambda: "welcome")
    browser = app.test_client()
    answers = [browser.get(f"/?user={user}") for user in ("ana", "ana", "ana", "ana", "rui")]
    assert [answer.status_code for answer in answers] == [200, 200, 200, 429, 200]
    assert [answer.headers["X-RateLimit-Remaining"] for answer in answers] == ["2", "1", "0", "0", "2"]
    assert int(answers[3].headers["Retry-After"]) > 0
    assert limiter.storage.check()
    limiter.reset()
    assert browser.get("/?user=ana").status_code == 200


def check_django_through_evictions():
    """The server holds about a thousand of these pages."""
    backend = {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": f"{URL}/1"}
    settings.configure(SECRET_KEY=PREFIX, CACHES={"default": backend})
    django.setup()
    cache.set("visits", 0)
    for number in range(5000):
        page = str(number).ljust(1000)
        assert cache.get_or_set(f"page{number}", page) == page
        assert cache.incr("visits") == number + 1
    assert cache.get("page0") is None
    cache.clear()
    assert cache.get("visits") is None


CHECKS = {
    "django-through-evictions": check_django_through_evictions,
    "redis-py-resp2": lambda: check_client(2),
    "redis-py-resp3": lambda: check_client(3),
    "redis-py-lock": check_lock,
    "django": lambda: check_django_cache("django.core.cache.backends.redis.RedisCache"),
    "django-redis": check_django_redis,
    "django-cacheops": lambda: check_cacheops(insideout=False),
    "django-cacheops-insideout": lambda: check_cacheops(insideout=True),
    "flask-limiter-moving-window": lambda: check_flask_limiter("moving-window"),
    "flask-limiter-fixed-window": lambda: check_flask_limiter("fixed-window"),
    "flask-limiter-sliding-window-counter": lambda: check_flask_limiter("sliding-window-counter"),
}

if __name__ == "__main__":
    CHECKS[sys.argv[1]]()
    print("passed", sys.argv[1])
