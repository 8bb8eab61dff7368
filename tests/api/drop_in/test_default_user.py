"""ACL rules that describe only the default user become the password. All others stop the start."""

import hashlib

import pytest

SECRET = "a-long-enough-secret"
HASH = hashlib.sha256(SECRET.encode()).hexdigest()
ALL = "~* &* +@all"


def write(volume, configuration, acl=""):
    (volume.path / "redis.conf").write_text(configuration)
    (volume.path / "users.acl").write_text(acl)


@pytest.mark.parametrize(
    ("configuration", "acl", "has_password"),
    [
        ("aclfile users.acl", "", False),
        (f"aclfile users.acl\nrequirepass {SECRET}", "", True),
        (f"user default on nopass sanitize-payload {ALL}", "", False),
        (f"user default on >{SECRET} allkeys allchannels allcommands", "", True),
        ("aclfile users.acl", f"user default on >{SECRET} {ALL}\n", True),
        (f"requirepass {SECRET}\nuser default on sanitize-payload #{HASH} {ALL}", "", True),
    ],
)
def test_clients_need_what_redis_asks_of_them(volume, configuration, acl, has_password):
    write(volume, configuration, acl)
    with volume.ours("redis.conf") as redis:
        assert (redis("PING") != "PONG") == has_password
        assert not has_password or redis("AUTH", "default", SECRET) == "OK"
        assert redis("SET", "a", 1) == "OK"


@pytest.mark.parametrize(
    ("configuration", "acl", "advice"),
    [
        (f"user app on >{SECRET} {ALL}", "", "no ACL users"),
        (f"user default off >{SECRET} {ALL}", "", "no ACL users"),
        (f"user default on {ALL}", "", "no ACL users"),
        (f"user default on >{SECRET} >another {ALL}", "", "no ACL users"),
        (f"user default on >{SECRET} {ALL} -flushall", "", "no ACL users"),
        (f"user default on >{SECRET} ~app:* &* +@all", "", "no ACL users"),
        ("aclfile users.acl", f"user app on >{SECRET} {ALL}\nuser default on nopass {ALL}\n", "users.acl, line 2"),
        (f"user default on #{HASH} {ALL}", "", "only the hash"),
        (f"requirepass {SECRET}\nuser default on nopass {ALL}", "", "contradicts requirepass"),
        ("aclfile missing.acl", "", "aclfile: "),
    ],
)
def test_other_rules_stop_the_start(volume, configuration, acl, advice):
    write(volume, configuration, acl)
    said = volume.refusal("redis.conf")
    assert advice in said and SECRET not in said and HASH not in said, said
