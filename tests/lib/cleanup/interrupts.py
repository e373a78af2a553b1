"""A time limit around a run ends it with SIGTERM: fixtures then end as they do at ctrl-C. What a shell starts in the background ignores ctrl-C, and so would
what it starts: the programs under test."""
import signal
import threading


def interrupted(_signo, _frame):
    for again in (signal.SIGTERM, signal.SIGINT):
        signal.signal(again, signal.SIG_IGN)
    raise KeyboardInterrupt


def take_sigterm():
    # Now and then a worker of pytest-xdist runs in another thread, where Python sets no handler.
    if threading.current_thread() is threading.main_thread():
        signal.signal(signal.SIGTERM, interrupted)
        signal.signal(signal.SIGINT, signal.default_int_handler)
