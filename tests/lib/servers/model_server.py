"""A server of a language model, as far as clients see it: POST /v1/chat/completions, with answers that a test has written."""
import http.server
import json
import threading
import time


def text(*pieces):
    return [{"choices": [{"delta": {"content": piece}}]} for piece in pieces]


def call(name, number=0, **arguments):
    """A tool call whose arguments come in two pieces, as real servers send them."""
    whole = json.dumps(arguments)
    half = len(whole) // 2
    return [{"choices": [{"delta": {"tool_calls": [{"index": number, "id": f"call_{number}", "type": "function", "function": {"name": name, "arguments": whole[:half]}}]}}]},
            {"choices": [{"delta": {"tool_calls": [{"index": number, "function": {"arguments": whole[half:]}}]}}]}]


class ModelServer(http.server.ThreadingHTTPServer):
    """`turns`: for each request the events of its answer, or a function of the request that returns them; a number is an HTTP status, "hang" no answer, a dict one
    object without a stream. `seen` has the requests as text, and `keys` their Authorization."""

    def __init__(self, address="127.0.0.1"):
        super().__init__((address, 0), Model)
        self.turns, self.seen, self.keys = [], [], []
        self.ending = threading.Event()
        self.url = f"http://{address}:{self.server_port}/v1"
        self.thread = threading.Thread(target=self.serve_forever)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ending.set()
        self.shutdown()
        self.thread.join()
        self.server_close()

    def answer(self, *turns):
        self.turns, self.seen = list(turns), []

    def results(self):
        """What tools answered, of the newest request."""
        return [m["content"] for m in json.loads(self.seen[-1])["messages"] if m["role"] == "tool"]


class Model(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        request = self.rfile.read(int(self.headers["Content-Length"])).decode()
        self.server.seen.append(request)
        self.server.keys.append(self.headers.get("Authorization"))
        turn = self.server.turns.pop(0) if self.server.turns else 500
        if self.path != "/v1/chat/completions":
            turn = 404
        if callable(turn):
            turn = turn(json.loads(request))
        if turn == "hang":
            self.server.ending.wait(20)
        elif isinstance(turn, (int, dict)):
            body = json.dumps(turn if isinstance(turn, dict) else {"error": {"message": "the model is out of order"}}).encode()
            self.send_response(turn if isinstance(turn, int) else 200)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)
        else:
            self.stream(turn)

    def stream(self, events):
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.end_headers()
        for event in [*events, {"choices": [], "usage": {"total_tokens": 100}}]:
            self.wfile.write(f"data: {json.dumps(event)}\n\n".encode())
            self.wfile.flush()
            time.sleep(0.01)
        self.wfile.write(b"data: [DONE]\n\n")

    def log_message(self, *_):
        pass
