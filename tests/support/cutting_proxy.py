"""A TCP proxy that breaks connections, as networks do."""
import contextlib
import socket
import threading


class CuttingProxy:
    """In front of the server at `upstream`. The answers of the next `lost_answers` requests get lost."""

    def __init__(self, upstream):
        self.upstream = upstream
        self.lost_answers = 0
        self.connections = []  # pairs of sockets: to the client, to the server
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = self.listener.getsockname()
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self):
        _end(self.listener)
        self.cut()

    def cut(self):
        """Breaks all connections."""
        for pair in self.connections:
            _end(*pair)

    def _accept(self):
        while True:
            try:
                client = self.listener.accept()[0]
                server = socket.create_connection(self.upstream)
            except OSError:
                return
            self.connections.append((client, server))
            threading.Thread(target=self._pass_on, args=(client, server, False), daemon=True).start()
            threading.Thread(target=self._pass_on, args=(server, client, True), daemon=True).start()

    def _pass_on(self, source, target, is_answer):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                if is_answer and self.lost_answers:
                    self.lost_answers -= 1
                    break
                target.sendall(data)
        _end(source, target)


def _end(*sockets):
    for end in sockets:
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)
        end.close()
