"""A DNS server for a test: it answers what the test tells it, and nothing else."""
import socket
import struct
import threading

A, AAAA, CAA = 1, 28, 257


def caa(tag, value, flags=0):
    return bytes([flags, len(tag)]) + tag.encode() + value.encode()


class Dns(threading.Thread):
    """with Dns("127.0.0.1") as dns: dns.records["a.test", A] = [socket.inet_aton("127.0.0.1")]; dns.server is for [acme] resolver."""

    def __init__(self, address, port=0):
        super().__init__(daemon=True)
        self.records, self.socket = {}, socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((address, port))
        self.server = "{}:{}".format(*self.socket.getsockname())

    def run(self):
        while True:
            question, client = self.socket.recvfrom(4096)
            if not question:
                return
            labels, at = [], 12
            while question[at]:
                labels.append(question[at + 1:at + 1 + question[at]].decode().lower())
                at += 1 + question[at]
            kind, _ = struct.unpack(">HH", question[at + 1:at + 5])
            found = self.records.get((".".join(labels), kind), [])
            head = question[:2] + struct.pack(">HHHHH", 0x8180, 1, len(found), 0, 0)
            answers = b"".join(b"\xc0\x0c" + struct.pack(">HHIH", kind, 1, 1, len(data)) + data for data in found)
            self.socket.sendto(head + question[12:at + 5] + answers, client)

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as last:
            last.sendto(b"", self.socket.getsockname())
        self.join(5)
        self.socket.close()
