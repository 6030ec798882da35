"""Writes numbered rows to every node's own address until stdin is closed.

usage: writer.py postgresql|galera|redis NETWORK NODES

Each acknowledged write is printed as "NODE ROW TERM SENT ACKNOWLEDGED", with the times in
nanoseconds. TERM is the server's name for its period as the primary. A write that fails is not
repeated: the next attempt uses the next row number.
"""

import itertools
import os
import sys
import threading
import time
from typing import Callable, Protocol

import psycopg2
import pymysql
import redis

TIMEOUT_SECONDS = 3
PAUSE_AFTER_SUCCESS = 0.05
PAUSE_AFTER_FAILURE = 0.2
ROWS_PER_NODE = 1_000_000


class NotReplicated(Exception):
    """The server accepted the row, but no replica confirmed it."""


class Session(Protocol):
    def write(self, row: int) -> str:
        """Returns the server's term after the row was acknowledged, or raises an error."""


class PostgresSession:
    def __init__(self, address: str) -> None:
        # There is no statement timeout, because a commit that is cancelled while it waits for a
        # standby is reported as successful. TCP keepalives detect a dead server instead.
        self.connection = psycopg2.connect(
            host=address,
            user="postgres",
            connect_timeout=TIMEOUT_SECONDS,
            keepalives_idle=1,
            keepalives_interval=1,
            tcp_user_timeout=TIMEOUT_SECONDS * 1000,
        )
        self.connection.autocommit = True

    def write(self, row: int) -> str:
        timeline = "left(pg_walfile_name(pg_current_wal_lsn()), 8)"
        with self.connection.cursor() as cursor:
            cursor.execute(f"INSERT INTO writes VALUES (%s) RETURNING {timeline}", (row,))
            return str(cursor.fetchone()[0])


class GaleraSession:
    def __init__(self, address: str) -> None:
        self.connection = pymysql.connect(
            host=address,
            user="writer",
            database="lab",
            autocommit=True,
            connect_timeout=TIMEOUT_SECONDS,
            read_timeout=TIMEOUT_SECONDS,
        )

    def write(self, row: int) -> str:
        with self.connection.cursor() as cursor:
            cursor.execute("INSERT INTO writes VALUES (%s)", (row,))
        return "-"


class RedisSession:
    def __init__(self, address: str) -> None:
        # WAIT covers only the writes of its own connection, so a connection pool must not be used.
        self.connection = redis.Connection(
            host=address, socket_timeout=TIMEOUT_SECONDS, decode_responses=True
        )

    def write(self, row: int) -> str:
        commands = [("SADD", "writes", row), ("INFO", "replication"), ("WAIT", 1, 1000)]
        self.connection.send_packed_command(self.connection.pack_commands(commands))
        _, info, replicas = [self.connection.read_response() for _ in commands]
        if replicas < 1:
            raise NotReplicated
        return str(info.split("master_replid:")[1].split()[0])


SESSIONS: dict[str, Callable[[str], Session]] = {
    "postgresql": PostgresSession,
    "galera": GaleraSession,
    "redis": RedisSession,
}
WRITE_ERRORS = (psycopg2.Error, pymysql.Error, redis.RedisError, NotReplicated, OSError)


def main() -> None:
    database, network, nodes = sys.argv[1:]
    threading.excepthook = abort
    for node in range(1, int(nodes) + 1):
        arguments = (SESSIONS[database], f"{network}.{node}", node)
        threading.Thread(target=write_rows, args=arguments, daemon=True).start()
    sys.stdin.read()
    os._exit(0)


def abort(failure: threading.ExceptHookArgs) -> None:
    """Exits, because the test would not notice that one node no longer receives writes."""
    threading.__excepthook__(failure)
    os._exit(1)


def write_rows(connect: Callable[[str], Session], address: str, node: int) -> None:
    session: Session | None = None
    for row in itertools.count(node * ROWS_PER_NODE):
        try:
            session = session or connect(address)
            sent = time.time_ns()
            term = session.write(row)
        except WRITE_ERRORS:
            session = None
            time.sleep(PAUSE_AFTER_FAILURE)
        else:
            os.write(1, f"{node} {row} {term} {sent} {time.time_ns()}\n".encode())
            time.sleep(PAUSE_AFTER_SUCCESS)


if __name__ == "__main__":
    main()
