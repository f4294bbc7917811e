"""A collector on loopback that follows a script, and nodes that are driven through their input."""

import http.server
import json
import os
import ssl
import subprocess
import tempfile
import threading
import time

PATIENCE = 60


def wait_for(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError("the condition has not come true")
        time.sleep(0.02)


def attributes(owner):
    return {one["key"]: next(iter(one["value"].values())) for one in owner["attributes"]}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        collector = self.server
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])).decode("utf-8"))
        step = collector.script.pop(0) if collector.script else (200, {}, "{}")
        collector.requests.append({"path": self.path, "headers": self.headers, "body": body, "at": time.monotonic(),
                                   "peer": self.client_address, "accepted": step[0] == 200})
        if step == "hang":
            collector.released.wait()
        if isinstance(step, bytes):
            self.wfile.write(step)
        if not isinstance(step, tuple):
            self.close_connection = True
            return
        status, headers, text = step
        self.send_response(status)
        for name, value in {"Content-Type": "application/json", "Content-Length": len(text), **headers}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_):
        pass


class Collector(http.server.ThreadingHTTPServer):
    """Each step of `script` answers one request: (status, headers, body), raw bytes, "hang" or "close". Then all get 200."""

    def __init__(self, script, certificate=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.script, self.requests, self.released = list(script), [], threading.Event()
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.port = self.server_address[1]
        self.url = f"http://127.0.0.1:{self.port}"
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def handle_error(self, *_):
        pass  # a node may close a connection at any time

    def spans(self):
        """Returns the accepted spans. Each has its attributes and those of its resource in "with"."""
        return [{**span, "with": {**attributes(group["resource"]), **attributes(span)}}
                for request in list(self.requests) if request["accepted"] for group in request["body"]["resourceSpans"]
                for scope in group["scopeSpans"] for span in scope["spans"]]

    def end(self):
        self.released.set()
        self.shutdown()
        self.server_close()


class Node:
    """A process of traced_node.cc. `greeting` is "started", or why it has not."""

    def __init__(self, program, arguments, variables):
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("QUERN_", "OTEL_"))}
        self.errors = tempfile.NamedTemporaryFile("a")
        self.process = subprocess.Popen([program, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.errors,
                                        text=True, env={**inherited, "QUERN_WORKERS": "1", **variables})
        self.greeting = self.process.stdout.readline().strip()

    def say(self, line):
        print(line, file=self.process.stdin, flush=True)
        return self.process.stdout.readline().strip()

    def metric(self, name, label=""):
        return float(self.say(f"metric {name} {label}"))

    def log(self):
        with open(self.errors.name, encoding="utf-8") as file:
            return file.read()

    def stop(self):
        self.process.stdin.close()
        return self.process.wait(PATIENCE)

    def end(self):
        try:
            self.stop()
        finally:
            self.process.kill()
            self.process.stdout.close()
            self.errors.close()
