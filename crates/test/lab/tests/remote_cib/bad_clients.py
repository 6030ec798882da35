"""Misbehaves on n1's clear port, and fails unless the server closes each connection."""

import socket
import struct
import subprocess
import sys
import time


def header(length):
    return struct.pack("<IIQQIIII", 0xBADADBBD, 1, 1, 0, 40 + length, 40, 0, length)


def frame(text):
    return header(len(text) + 1) + text.encode() + b"\0"


def connect(data):
    stream = socket.create_connection(("n1", 9998), timeout=60)
    stream.sendall(data)
    return stream


def assert_closed_without_reply(stream, timeout):
    stream.settimeout(timeout)
    try:
        assert stream.recv(1) == b""
    except ConnectionResetError:
        pass


def before_login():
    started = time.monotonic()
    login = '<cib_command op="authenticate" user="hacluster" password="open-sesame"/>'
    incomplete = [connect(data) for data in (b"", frame(login)[:20], frame(login)[:-9])]
    for data in (
        b"GET / HTTP/1.1\r\n" * 4,
        header(17 << 10),
        frame(login[:-1]),
        frame('<cib_command cib_op="cib_query" cib_callid="1" cib_callopt="4096"/>'),
    ):
        assert_closed_without_reply(connect(data), 8)
    subprocess.run(["cibadmin", "-Q"], check=True, stdout=subprocess.DEVNULL)
    for stream in incomplete:
        assert_closed_without_reply(stream, 30)
    assert time.monotonic() - started >= 10


def never_read():
    stream = connect(frame('<cib_command op="authenticate" user="hacluster" password="open-sesame"/>'))
    assert stream.recv(1)
    query = frame('<cib_command cib_op="cib_query" cib_callid="1" cib_callopt="4096"/>')
    deadline = time.monotonic() + 90
    try:
        while time.monotonic() < deadline:
            stream.sendall(query)
            time.sleep(0.05)
    except (BrokenPipeError, ConnectionResetError):
        return
    sys.exit("the server kept a client that does not read")


{"before_login": before_login, "never_read": never_read}[sys.argv[1]]()
