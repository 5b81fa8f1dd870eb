"""Relays TCP connections like a link between two sites, which can be slow or cut."""

import contextlib
import queue
import socket
import threading
import time

Address = tuple[str, int]


class WanLink:
    """Each direction delays its bytes by `delay_s`. While `is_up` is clear, nothing arrives."""

    def __init__(self) -> None:
        self.delay_s = 0.0
        self.is_up = threading.Event()
        self.is_up.set()
        self.sockets: list[socket.socket] = []

    def relay(self, listen: Address, target: Address) -> str:
        """Returns the address that leads to `target` over this link."""
        server = socket.create_server(listen)
        self.sockets.append(server)
        threading.Thread(target=self.accept, args=(server, target), daemon=True).start()
        return f"{listen[0]}:{server.getsockname()[1]}"

    def close(self) -> None:
        for one in self.sockets:
            with contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)
            one.close()
        self.is_up.set()

    def accept(self, server: socket.socket, target: Address) -> None:
        with contextlib.suppress(OSError):
            while True:
                near = server.accept()[0]
                threading.Thread(target=self.connect, args=(near, target), daemon=True).start()

    def connect(self, near: socket.socket, target: Address) -> None:
        self.is_up.wait()
        with contextlib.suppress(OSError), near, socket.create_connection(target) as far:
            back = threading.Thread(target=self.carry, args=(far, near), daemon=True)
            back.start()
            self.carry(near, far)
            back.join()

    def carry(self, source: socket.socket, sink: socket.socket) -> None:
        in_flight: queue.Queue[tuple[float, bytes]] = queue.Queue(4096)

        def deliver() -> None:
            data = b"."
            while data:
                due, data = in_flight.get()
                time.sleep(max(0, due - time.monotonic()))
                self.is_up.wait()
                with contextlib.suppress(OSError):
                    sink.sendall(data)
            with contextlib.suppress(OSError):
                sink.shutdown(socket.SHUT_RDWR)

        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        delivery = threading.Thread(target=deliver, daemon=True)
        delivery.start()
        with contextlib.suppress(OSError):
            while self.is_up.wait() and (data := source.recv(1 << 16)):
                in_flight.put((time.monotonic() + self.delay_s, data))
        in_flight.put((0, b""))
        delivery.join()
