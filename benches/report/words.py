"""The cells of the grids in plain words, for readers who have not seen their legends."""

LOCAL_SHAPES = {
    "ask": "{callers} call{s} {actors}",
    "handler": "{callers} compute{s} between calls to {actors}",
    "main": "the program's main thread calls {actors}",
    "fanout": "{callers} call{s} {actors} at once",
    "chain": "{callers} call{s} {chains} of three actors",
    "tell": "{callers} send{s} one-way messages to {actors}",
    "paced": "{callers} call{s} {actors} every millisecond",
}
LOCAL_WORKS = {
    "none": "only adds a number",
    "short": "computes for a few microseconds",
    "long": "computes for tens of microseconds",
    "backend": "awaits another task",
    "both": "awaits another task and then computes",
    "sometimes": "sometimes awaits another task",
    "socket": "awaits a socket",
    "timer": "sleeps for 1 ms",
    "blocking": "awaits work on another thread",
}
SERVERS = {"cloned": "a cloned server", "blocking": "a cloned server with `blocking`", "actor": "an actor"}
REMOTE_SHAPES = {
    "ask": "",
    "main": ", calling from its main thread",
    "fanout": ", in bursts of 16 calls",
    "paced": ", with 2 ms between calls",
    "visit": ", connecting anew for each call",
}
REMOTE_METHODS = {
    "get": "fetch{es} one record from {server}",
    "query": "call{s} {server} that awaits another task",
    "compute": "call{s} {server} that computes for tens of microseconds",
    "list": "fetch{es} {records} from {server}",
    "profiles": "fetch{es} {records} with JSON-style fields from {server}",
    "label": "send{s} a map of {labels} to {server}",
    "upload": "upload{s} {bytes} to {server}",
    "download": "download{s} {bytes} from {server}",
}


def describe(title: str) -> str:
    """Returns a clause for a cell such as `ask 64 8 backend` or `cloned ask 32 32 list:100`."""
    parts = title.split()
    return remote(*parts) if parts[0] in SERVERS else local(*parts)


def local(shape: str, callers: str, actors: str, work: str) -> str:
    calls = LOCAL_SHAPES[shape].format(
        callers=counted(int(callers), "task"),
        actors=counted(int(actors), "actor"),
        chains=counted(int(actors), "chain"),
        s="s" if callers == "1" else "",
    )
    return f"{calls}, and the method {LOCAL_WORKS[work]}"


def remote(server: str, shape: str, clients: str, callers: str, call: str) -> str:
    subject = counted(int(clients), "client")
    if callers != clients:
        subject = f"{counted(int(callers), 'task')} of {subject}"
    if callers != "1":
        subject += " each"
    method, _, digits = call.partition(":")
    size = int(digits or 1)
    action = REMOTE_METHODS[method].format(
        server=SERVERS[server],
        records=counted(size, "record"),
        labels=counted(size, "label"),
        bytes=counted(size, "byte") if size < 1000 else f"{size / 1000:,g} kB",
        s="s" if callers == "1" else "",
        es="es" if callers == "1" else "",
    )
    return f"{subject} {action}{REMOTE_SHAPES[shape]}"


def counted(count: int, noun: str) -> str:
    return f"one {noun}" if count == 1 else f"{count:,} {noun}s"
