"""A connection to PostgreSQL on which every statement has a deadline, even if the server is frozen."""

from __future__ import annotations

import select
import time
from typing import Any

import psycopg2
from psycopg2.extensions import POLL_OK, POLL_READ

STATEMENT_SECONDS = 5


class Session:
    """For one thread. It connects when needed, and commits each statement. Every failure is an OSError."""

    def __init__(self, address: str, user: str, password: str, database: str) -> None:
        host, _, port = address.rpartition(":")
        self.login = {"host": host, "port": port, "user": user, "password": password, "dbname": database}
        self.connection: Any = None

    def rows(self, statement: str, *values: Any, seconds: float = STATEMENT_SECONDS) -> list[tuple[Any, ...]]:
        end = time.monotonic() + seconds
        try:
            if self.connection is None:
                self.connection = psycopg2.connect(**self.login, application_name="armazem-guard", async_=True)
                self._wait(end)
            cursor = self.connection.cursor()
            cursor.execute(statement, values or None)
            self._wait(end)
            return cursor.fetchall() if cursor.description else []
        except (psycopg2.Error, OSError) as error:
            self.close()
            raise OSError(f"PostgreSQL: {str(error).strip()}") from None

    def close(self) -> None:
        if self.connection is not None:
            self.connection.close()
            self.connection = None

    def _wait(self, end: float) -> None:
        while (state := self.connection.poll()) != POLL_OK:
            read, write = ([self.connection], []) if state == POLL_READ else ([], [self.connection])
            if not any(select.select(read, write, [], max(0, end - time.monotonic()))):
                raise TimeoutError("no answer in time")
