"""Talks to itself over TCP on the addresses that are its arguments, in rounds.

Each round checks what the last one has left, makes new connections, prints "ready N" and waits for
the file go-N. That file may name a server outside, whose greeting is printed. The word "end" in it
ends the program.
"""
import ctypes
import itertools
import os
import select
import socket
import sys
import time

PORTS = itertools.count(7000)


def listener(family, address, only_ipv6=False):
    made = socket.socket(family)
    made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    if family == socket.AF_INET6:
        made.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, only_ipv6)
    made.bind(address)
    made.listen()
    return made


def expect(got, wanted):
    assert got == wanted, (got, wanted)


def receive(end, wanted):
    expect(end.recv(len(wanted), socket.MSG_WAITALL), wanted)


class Interface(ctypes.Structure):
    pass


Interface._fields_ = [("next", ctypes.POINTER(Interface)), ("name", ctypes.c_char_p), ("flags", ctypes.c_uint),
                      ("address", ctypes.c_void_p)]


def is_listed(host):
    """Whether getifaddrs has this IPv4 address."""
    library, first = ctypes.CDLL(None), ctypes.POINTER(Interface)()
    expect(library.getifaddrs(ctypes.byref(first)), 0)
    item, found = first, False
    while item:
        found |= bool(item[0].address) and ctypes.string_at(item[0].address, 8) == b"\2\0\0\0" + socket.inet_aton(host)
        item = item[0].next
    library.freeifaddrs(first)
    return found


class Service:
    """A listener, and connections to it in each state that can be saved."""

    def __init__(self, host, kind):
        self.family, _, _, _, address = socket.getaddrinfo(host, next(PORTS), type=socket.SOCK_STREAM)[0]
        self.address = address
        bound = address if kind == "bound" else ("", address[1])
        self.listener = listener(self.family, bound, kind == "only IPv6")
        self.kind, self.name = kind, self.listener.getsockname()
        self.first = self.pair()
        self.first_names = self.names(self.first)

    def client(self):
        made = socket.socket(self.family)
        made.connect(self.address)
        return made

    def pair(self):
        client = self.client()
        server, peer = self.listener.accept()
        expect(peer, client.getsockname())
        expect(server.getsockname(), client.getpeername())
        if self.kind != "only IPv6":  # no alias reaches that one
            expect(client.getpeername(), self.address)
            expect(peer[0], self.address[0])
        return client, server

    @staticmethod
    def names(ends):
        return [(end.getsockname(), end.getpeername()) for end in ends]

    def leave(self):
        self.first[0].sendall(b"request")
        self.first[1].sendall(b"reply" * 5000)
        self.half = self.pair()
        self.half[0].sendall(b"half")
        self.half[0].shutdown(socket.SHUT_WR)
        self.orphan, closed = self.pair()
        closed.sendall(b"bye")
        closed.close()
        self.waiting = self.client()
        select.select([self.listener], [], [])

    def check(self):
        expect(self.listener.getsockname(), self.name)
        expect(self.names(self.first), self.first_names)
        receive(self.first[1], b"request")
        receive(self.first[0], b"reply" * 5000)
        expect(self.half[1].recv(9, socket.MSG_WAITALL), b"half")
        expect(self.orphan.recv(9, socket.MSG_WAITALL), b"bye")
        self.waiting.sendall(b"waited")
        receive(self.listener.accept()[0], b"waited")


def kinds(host):
    return ["bound", "wildcard"] + ["only IPv6"] * (":" in host and "." not in host)


# A link-local address is looked up while its interface is that of the first host.
services = [Service(host, kind) for host in sys.argv[1:] for kind in kinds(host)]
for number in itertools.count(1):
    for service in services:
        service.leave()
    print("ready", number, flush=True)
    while not os.path.exists(f"go-{number}"):
        time.sleep(0.02)
    for service in services:
        service.check()
        if service.kind == "bound":
            with listener(service.family, (service.address[0], 0, *service.address[2:])) as new:
                expect(new.getsockname()[0], service.address[0])
                socket.socket(service.family).connect(new.getsockname())
                assert service.family != socket.AF_INET or is_listed(service.address[0])
    with open(f"go-{number}") as order:
        words = order.read().split()
    if words == ["end"]:
        break
    if words:
        with socket.create_connection((words[0], int(words[1]))) as outside:
            print(outside.recv(99).decode(), flush=True)
print("done")
