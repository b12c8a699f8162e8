"""A scripted saslauthd."""
import socket
import struct
import threading


class Fake:
    """Answers each question as `behave` says: a function of (name, password, service, realm) that gives octets, None to say nothing, or
    an Event to wait for before an OK. It reads STRINGS strings: 4 as saslauthd 2.1, 5 as later ones."""

    def __init__(self, path):
        self.path, self.asked, self.strings, self.clients = path, [], 4, []
        self.behave = lambda *question: b"OK" if question[1] == "right" else b"NO"
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.bind(path)
        self.socket.listen(64)
        self.over = threading.Event()
        threading.Thread(target=self.run, daemon=True).start()

    def run(self):
        while True:
            try:
                s, _ = self.socket.accept()
            except OSError:
                return
            threading.Thread(target=self.serve, args=(s,), daemon=True).start()

    def serve(self, s):
        f = s.makefile("rb")
        try:
            question = []
            for _ in range(self.strings):
                n, = struct.unpack(">H", f.read(2))
                question.append(f.read(n).decode())
            self.clients.extend(question[4:])
            question = question[:4]
            self.asked.append(tuple(question))
            answer = self.behave(*question)
            if answer is None:
                self.over.wait()
            elif isinstance(answer, threading.Event):
                answer.wait()
                s.sendall(struct.pack(">H", 2) + b"OK")
            elif isinstance(answer, tuple):
                s.sendall(answer[0])  # as it is
            else:
                s.sendall(struct.pack(">H", len(answer)) + answer)
        except (OSError, struct.error):
            pass
        finally:
            f.close()
            s.close()

    def stop(self):
        self.over.set()
        self.socket.close()
