"""Gives up root's rights after all modules are loaded, because PostgreSQL's user may not be able to read them."""

import os
import pwd


def become(user: str) -> None:
    account = pwd.getpwnam(user)
    os.setgroups([])
    os.setgid(account.pw_gid)
    os.setuid(account.pw_uid)
