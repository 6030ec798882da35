"""Runs a command on a terminal, types the password at its prompt, and prints the screen."""

import os
import pty
import sys

pid, terminal = pty.fork()
if pid == 0:
    os.execvp(sys.argv[1], sys.argv[1:])
screen = b""
while b"Password: " not in screen:
    screen += os.read(terminal, 4096)
os.write(terminal, b"open-sesame\n")
try:
    while data := os.read(terminal, 4096):
        screen += data
except OSError:
    pass
sys.stdout.buffer.write(screen)
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
