"""The two ends of a connection: peers.py server ADDRESS FILE, or peers.py KIND ADDRESS.

An address is HOST:PORT or a path. The server writes its own to FILE. A client waits at gates, which
the test opens, and its result is the file `log`.
"""
import ctypes
import os
import select
import socket
import sys
import threading
import time

kind, name = sys.argv[1:3]
family = socket.AF_INET if ":" in name else socket.AF_UNIX
address = (name.split(":")[0], int(name.split(":")[1])) if ":" in name else name
rank = os.environ.get("OMPI_COMM_WORLD_RANK", "0")


def await_gate(number):
    while not os.path.islink(f"{os.environ['room']}/gate-{number}"):
        time.sleep(0.05)


def answer(link):
    with link:
        for line in link.makefile("rb"):
            if line == b"stream\n":
                link.sendall(b"first\n")
                await_gate(2)
                link.sendall(b"second\n")
                return
            if line.startswith(b"store "):
                os.symlink("stored", line.split()[1])
            else:
                link.sendall(line)


def server():
    os.umask(0)
    listener = socket.create_server(address, family=family)
    with open(sys.argv[3], "w") as file:
        print("%s:%d" % listener.getsockname() if ":" in name else name, file=file)
    while True:
        threading.Thread(target=answer, args=listener.accept()[:1]).start()


def log(text):
    with open("log" if rank == "0" else "log" + rank, "a") as file:
        print(text, file=file)


def gate(number):
    log(f"gate {number}")
    await_gate(number)


def ask(link, line=b"hello\n"):
    link.sendall(line)
    return link.recv(6)  # one line


def connect(line=b"hello\n"):
    link = socket.socket(family)
    link.connect(address)
    assert ask(link, line)
    return link


def caller():
    """Has a connection only for the moment of each request."""
    for number in 1, 2:
        connect().close()
        gate(number)


def hermit():
    """Calls a port of its own before it listens there, and afterwards. The first client has gone
    when it is accepted."""
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        assert socket.socket().connect_ex(listener.getsockname()) != 0
        listener.listen()
        socket.create_connection(listener.getsockname()).close()
        with socket.create_connection(listener.getsockname()):
            listener.accept()[0].close()
            listener.accept()[0].close()
    gate(1)


def mourner():
    """Calls its child while that exits, and another thread than its first frees much memory."""
    listener = socket.create_server(("127.0.0.1", 0))
    own = listener.getsockname()
    child = os.fork()
    if child == 0:
        memory = b"x" * (1 << 30)
        for _ in range(4):
            threading.Thread(target=time.sleep, args=[1000]).start()
        os._exit(memory[0])
    listener.close()
    while True:
        with open(f"/proc/{child}/statm") as sizes:
            if sizes.read().startswith("0 "):
                break
        time.sleep(0.001)
    socket.socket().connect_ex(own)
    os.wait()
    gate(1)


def clerk():
    """Acknowledges the row of one client, for which it waits in accept."""
    listener = socket.create_server(address)
    print(listener.getsockname()[1], flush=True)
    with listener.accept()[0] as link:
        log(link.recv(64).decode().strip())
        link.sendall(b"stored\n")
    gate(1)


def collector():
    """Takes the row of a client that has gone, without the C library's accept, as Go does."""
    listener = socket.create_server(address)
    print(listener.getsockname()[1], flush=True)
    await_gate(0)
    accept4 = {"x86_64": 288, "aarch64": 242}[os.uname().machine]
    with open(ctypes.CDLL(None).syscall(accept4, listener.fileno(), None, None, 0)) as link:
        log(link.read().strip())
    gate(1)


def pool():
    """Connects again when a request fails, or when it sees that the connection is closed."""
    link = connect()
    gate(1)
    link = link if ask(link) else connect()
    gate(2)
    link = connect() if select.select([link], [], [], 0)[0] else link
    assert ask(link)


def alone():
    gate(1)
    gate(2)
    gate(3)


def growing():
    gate(1)
    held = bytearray(b"x") * (64 << 20)
    gate(2)
    assert held


def viewed():
    """Answers one viewer, and closes its end first. The listener has no SO_REUSEADDR."""
    listener = socket.socket()
    listener.bind(("127.0.0.1", 0))
    listener.listen()
    log(f"port {listener.getsockname()[1]}")
    listener.accept()[0].close()
    gate(1)


def reader():
    """Takes any end of a stream for the true one, and goes on to the next."""
    link = connect(b"stream\n")
    gate(1)
    print("the rest:", link.makefile().read().strip(), flush=True)
    connect()


def careless():
    link = connect()
    gate(1)
    reply = ask(link).decode().strip()
    print("the reply:", reply, flush=True)
    log(reply)


def keeper():
    """Keeps its socket after the server has closed the connection."""
    link = connect(b"stream\n")
    poller = select.poll()
    poller.register(link, select.POLLRDHUP)
    poller.poll()
    gate(1)
    log(link.makefile().read().strip())


def log_when_reading(link):
    """Waits until the main thread is in a call on the connection."""
    while True:
        with open("/proc/self/syscall") as call:
            if call.read().split()[1:2] == [hex(link.fileno())]:
                break
        time.sleep(0.02)
    log("gate 1")


def waiter():
    """Waits for the rest of a stream, and takes an error for its end."""
    link = connect(b"stream\n")
    threading.Thread(target=log_when_reading, args=[link]).start()
    try:
        link.recv(64)
    except ConnectionResetError:
        log("reset")


def writer():
    link = connect()
    gate(1)
    link.sendall(f"store {os.environ['room']}/stored\n".encode())


if kind != "server":
    with open("stamp" + rank, "w") as stamp:
        print(time.time_ns(), file=stamp)
globals()[kind]()
log("end")
