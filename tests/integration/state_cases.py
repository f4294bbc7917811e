"""State that a store cannot hold, and stores that cannot serve a cluster."""

from __future__ import annotations

from cases import case
from processes import Process
from stage import DIVIDE, START, STARTS, Stage, expect


def tell(client: Process, key: str, words: str | bytes) -> tuple[int, str]:
    """Sends a command to a blob. Returns the milliseconds that it took, and "ok SIZE" or the error."""
    line = b"tell " + key.encode() + b" " + (words.encode() if isinstance(words, str) else words)
    answer = client.command(line, "told ", 30, "a grain answers or fails in time")
    _, milliseconds, text = answer.split(" ", 2)
    return int(milliseconds), text


@case(quick=True)
def text_that_is_not_utf8(stage: Stage) -> None:
    """A role and the source of a mark contain bytes that are not UTF-8."""
    broker = stage.broker()
    broker.start()
    stage.nodes(broker.url(), 1)
    client = stage.client(broker.url(), "threads=1", "grains=5")
    odd = stage.node("odd", broker.url(), b"roles=caf\xe9")
    joined = odd.wait_for(("joined", "refused"), START, "a node starts or says why not")
    expect("an invalid role is refused by name", "joined" in joined or "role" in joined, joined)
    odd.end()
    late = stage.node("late", broker.url())
    late.wait_for("joined", START, "another node can join after an invalid role")
    expect("another node can leave after an invalid role", late.end(START) == 0, late.tail())

    source = bytes(set(range(1, 256)) - set(b" \t\n\v\f\r"))
    _, first = tell(client, "blob", b"once " + source + b" 1")
    if first.startswith("INVALID_ARGUMENT"):
        return
    expect("a mark is saved", first == "ok 1", first)
    expect("a grain can deactivate", tell(client, "blob", "sleep")[1] == "ok 1", client.tail())
    _, second = tell(client, "blob", b"once " + source + b" 1")
    expect("a saved mark can be read again", second == "ok 1", second)


@case(quick=True)
def state_too_large(stage: Stage) -> None:
    """A grain's state outgrows what the store can hold."""
    broker = stage.broker()
    broker.start()
    stage.nodes(broker.url(), 1)
    client = stage.client(broker.url(), "threads=1", "grains=5")
    expect("half a megabyte can be saved", tell(client, "blob", "grow 500000")[1] == "ok 500000", client.tail())
    took, text = tell(client, "blob", "grow 700000")
    expect("a state that is too large is refused with that reason",
           text.startswith(("INVALID_ARGUMENT", "RESOURCE_EXHAUSTED")), text)
    expect("the refusal is immediate", took < 2000, f"after {took} ms: {text}")
    expect("the last saved state stays", tell(client, "blob", "size")[1] == "ok 500000", client.tail())


@case(quick=True)
def memory_store_on_a_cluster(stage: Stage) -> None:
    """A node keeps the state of its grains in its own memory, where no other node can read it."""
    broker = stage.broker()
    broker.start()
    stage.node("n1", broker.url(), "store=memory").wait_for("joined", START, STARTS)
    client = stage.role("client", "client", f"url={broker.url()}", f"history={stage.folder}/history", f"divide={DIVIDE}")
    client.wait_for("joined", START, STARTS)
    took, text = tell(client, "blob", "grow 10")
    expect("state that would be lost is refused, and the error names the solution",
           text.startswith("FAILED_PRECONDITION") and "state_store" in text, text)
    expect("the refusal is immediate", took < 2000, f"after {took} ms: {text}")


@case(quick=True)
def own_stores_on_a_cluster(stage: Stage) -> None:
    """Each node is given a state store of its own, which the others do not see."""
    broker = stage.broker()
    broker.start()
    stage.node("n1", broker.url(), "store=own").wait_for("joined", START, STARTS)
    client = stage.role("client", "client", f"url={broker.url()}", f"history={stage.folder}/history", f"divide={DIVIDE}")
    client.wait_for("joined", START, STARTS)
    _, text = tell(client, "alone", "grow 10")
    expect("the only node that hosts a kind may keep its state", text.startswith("ok"), text)
    stage.node("n2", broker.url(), "store=own").wait_for("joined", START, STARTS)
    for key in range(100):  # the first node learns of the second a moment later
        _, text = tell(client, f"blob-{key}", "grow 10")
        if not text.startswith("ok"):
            break
    expect("state that would be lost is refused, and the error names the solution",
           text.startswith("FAILED_PRECONDITION") and "state_store" in text, text)


@case(quick=False)
def account_full(stage: Stage) -> None:
    """The broker's account reaches its limit, which is raised afterwards."""
    broker = stage.broker()

    def limit(megabytes: int) -> None:
        broker.write(f"accounts {{ A {{ jetstream: {{ max_file: {megabytes}MB, max_mem: 1MB }}, "
                     "users: [ { user: q, password: q } ] } }")

    limit(4)
    broker.start()
    url = broker.url("q:q@")
    stage.nodes(url, 1)
    client = stage.client(url, "threads=1", "grains=5")
    sizes: dict[str, int] = {}
    refused = 0
    for turn in range(60):
        key = f"b{turn % 12}"
        _, text = tell(client, key, "grow 100000")
        if text.startswith("ok "):
            sizes[key] = int(text[3:])
        else:
            refused += 1
            if text.startswith("DATA_LOSS"):  # a server before 2.10.11 loses the old state, and the error says so
                sizes.pop(key, None)
        if refused == 6:
            break
    stage.say(f"{sum(sizes.values())} bytes were acknowledged, {refused} writes refused")
    expect("the limit is reached", refused > 0, sizes)
    broker.stop()
    limit(40)
    broker.start()
    stage.check(client)
    for key, size in sizes.items():
        tell(client, key, "sleep")
        _, text = tell(client, key, "size")
        expect("an acknowledged state survives a refused write, or its loss is reported",
               text.startswith("ok ") and int(text[3:]) >= size, f"{key} had {size} bytes: {text}")
