"""A server without API keys treats a password as a Redis without one does."""

from support.resp import RespConnection
from support.resp_checks import assert_error


def test_a_user_may_give_any_password(redis: RespConnection) -> None:
    assert redis.pipeline([("AUTH", "default", "secret"), ("AUTH", "shop", ""), ("PING",)]) == ["OK", "OK", "PONG"]
    assert redis("HELLO", 3, "AUTH", "default", "secret", "SETNAME", "shop").kind == "%"
    assert redis("CLIENT", "GETNAME") == b"shop"


def test_a_password_alone_gets_the_error_that_clients_know(redis: RespConnection) -> None:
    assert_error(redis("AUTH", "secret"), "ERR AUTH <password> called without any password configured")
    assert redis("PING") == "PONG"
