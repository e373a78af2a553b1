"""What the clients have seen, and which failures and losses the current step permits. Times are seconds since the epoch."""
import dataclasses
from typing import NamedTuple


class Stream(NamedTuple):
    """One client's requests."""
    name: str
    host: str
    service: str
    volume: str = ""  # unless the service replicates its own data
    size: int = 0  # of a record; 0: the client only reads


HOME = Stream("home", "shop.test", "shop/web")
ORDERS = Stream("orders", "shop.test", "shop/db", size=64)
POSTS = Stream("posts", "blog.test", "blog/db", "blog/data", 512)
UPLOADS = Stream("uploads", "blog.test", "blog/web", "blog/uploads", 16384)
PAGES = Stream("pages", "wiki.test", "wiki/web", "wiki/data", 512)
STATEFUL = (ORDERS, POSTS, UPLOADS, PAGES)
STREAMS = (HOME, *STATEFUL)


def with_dependents(*streams: Stream) -> list[Stream]:
    """The streams that fail while the services of these streams are down. blog/web serves both uploads and posts."""
    return [*streams, POSTS] if UPLOADS in streams else list(streams)


class Request(NamedTuple):
    stream: str
    server: str
    sent: float
    ended: float
    error: str = ""


class Write(NamedTuple):
    digest: str
    sent: float
    acknowledged: float | None = None


class Status(NamedTuple):
    """One result of `orcactl status`."""
    asked: float
    healthy: bool
    summary: str


class Window(NamedTuple):
    """A period of time."""
    since: float
    until: float


@dataclasses.dataclass
class Ledger:
    writes: dict[str, dict[str, Write]] = dataclasses.field(default_factory=lambda: {stream.name: {} for stream in STATEFUL})
    requests: list[Request] = dataclasses.field(default_factory=list)
    statuses: list[Status] = dataclasses.field(default_factory=list)
    downtime: dict[str, float] = dataclasses.field(default_factory=dict)
    held: set[str] = dataclasses.field(default_factory=set)
    losses: dict[str, Window] = dataclasses.field(default_factory=dict)

    def allow_downtime(self, seconds: float, *streams: Stream) -> None:
        """Without this, no request of the step may fail."""
        self.downtime.update({stream.name: seconds for stream in streams})

    def allow_held_requests(self, *streams: Stream) -> None:
        """Without this, a slow response counts as downtime. Failed requests still count."""
        self.held.update(stream.name for stream in streams)

    def allow_loss(self, stream: Stream, since: float, until: float) -> None:
        """Without this, every acknowledged write must survive the step."""
        self.losses[stream.name] = Window(since, until)

    def forget_step(self) -> None:
        self.statuses.clear()
        self.downtime.clear()
        self.held.clear()
        self.losses.clear()
