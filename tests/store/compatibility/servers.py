"""A schema and a virtual host of their own on the real PostgreSQL and RabbitMQ of a test cluster.

The queues have fixed names, so in the cluster's virtual host its workers would take the messages.
"""

import contextlib
import os
import subprocess
import time
import uuid
from collections.abc import Iterator
from urllib.parse import urlsplit

from cluster import Cluster
from support.broker import channel_to, publish, take
from support.commands import finish, start
from support.wait import SCALE

HOW = 'run ./test.sh, or: eval "$(python3 tests/support/whole_cluster.py start DIR)"'
ADMINISTRATOR = "armazem-admin"
PARTITION = "store-events.0"


class Unavailable(Exception):
    """Something that a check needs is missing here. The text says what."""


def variable(name):
    if not os.environ.get(name):
        raise Unavailable(f"{name} is not set; {HOW}")
    return os.environ[name]


def armazem(*arguments, **options):
    """Runs a command that must succeed, and returns its output."""
    done = finish(start(*arguments, **options))
    assert done.code == 0, done
    return done.out


def postgres_tool(program, *arguments, script=None):
    done = subprocess.run(
        [program, "--dbname", variable("ARMAZEM_TEST_POSTGRES"), *arguments],
        input=script,
        capture_output=True,
        encoding="utf-8",
        timeout=60 * SCALE,
        check=False,
    )
    assert done.returncode == 0, f"{program}: {done.stderr}"
    return done.stdout


def psql(script):
    return postgres_tool("psql", "--no-psqlrc", "--quiet", "--set", "ON_ERROR_STOP=1", script=script)


class Schema:
    NAME_IN_DUMPS = "armazem_fixture"

    def __init__(self):
        self.name = f"armazem_test_{uuid.uuid4().hex}"
        server = variable("ARMAZEM_TEST_POSTGRES")
        self.url = f"{server}{'&' if '?' in server else '?'}options=-csearch_path%3D{self.name}"

    def __enter__(self):
        psql(f"CREATE SCHEMA {self.name}")
        return self

    def __exit__(self, *_):
        psql(f"DROP SCHEMA IF EXISTS {self.name} CASCADE")

    def dump(self):
        """Without comments, and without commands of psql that older versions of it lack."""
        text = postgres_tool("pg_dump", "--schema", self.name, "--no-owner", "--no-privileges")
        left_out = ("--", "\\restrict", "\\unrestrict")
        lines = [line for line in text.splitlines() if line and not line.startswith(left_out)]
        return "\n".join(lines).replace(self.name, self.NAME_IN_DUMPS) + "\n"

    def trust_time(self, seconds):
        """No test can set the database's clock. So it looks as if that had jumped ahead since this time, and for a
        while the sweep destroys nothing that lived then."""
        psql(f"INSERT INTO {self.name}.armazem_meta VALUES ('clock', {seconds * 1000}, '', now())")

    @contextlib.contextmanager
    def clock_from(self, seconds: int) -> Iterator[str]:
        """Yields a URL whose sessions see a clock that begins at this Unix time. They find functions of this schema
        before those of PostgreSQL. Create the tables first, so that they do not depend on these functions."""
        names, offset = ("clock_timestamp", "now"), int(seconds - time.time())
        for name in names:
            body = f"SELECT pg_catalog.{name}() + make_interval(secs => {offset})"
            psql(f"CREATE FUNCTION {self.name}.{name}() RETURNS timestamptz LANGUAGE sql AS '{body}'")
        yield f"{self.url}%2Cpg_catalog"
        for name in names:
            psql(f"DROP FUNCTION {self.name}.{name}()")

    def load(self, dump):
        psql(f"DROP SCHEMA {self.name};\n" + dump.replace(self.NAME_IN_DUMPS, self.name))


class VirtualHost:
    def __init__(self):
        self.name = f"armazem-test-{uuid.uuid4().hex}"
        self.url = f"{variable('ARMAZEM_TEST_AMQP').rpartition('/')[0]}/{self.name}"
        self.node = Cluster.load(variable("ARMAZEM_CLUSTER")).tiers["rabbitmq"].nodes[0]

    def __enter__(self):
        self._manage("PUT", f"/vhosts/{self.name}", {})
        everything = {"configure": ".*", "write": ".*", "read": ".*"}
        self._manage("PUT", f"/permissions/{self.name}/{ADMINISTRATOR}", everything)
        return self

    def __exit__(self, *_):
        self._manage("DELETE", f"/vhosts/{self.name}")

    def _manage(self, method, path, body=None):
        self.node.api(method, path, body, seconds=60 * SCALE)

    def _connect(self):
        return channel_to(self.node.port, ADMINISTRATOR, urlsplit(self.url).password, self.name)

    def publish(self, messages):
        with self._connect() as channel:
            for message in messages:
                publish(channel, message, PARTITION)

    def take_all(self, queue=PARTITION):
        with self._connect() as channel:
            return list(iter(lambda: take(channel, queue), None))


@contextlib.contextmanager
def worker(*arguments, **options):
    process = start("worker", *arguments, **options)
    try:
        yield process
    finally:
        process.terminate()
        print(finish(process).err)  # pytest shows it if the test fails
