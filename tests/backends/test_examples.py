"""The programs of examples/support-desk and examples/assistant, with the installed SDKs."""

import os
import shutil
import subprocess
from pathlib import Path

from conftest import fresh
from drivers import PROJECTS, TIMEOUT_S, Driver, Process
from support.cluster import until
from test_answers import parts_of

EXAMPLES = Path(__file__).resolve().parents[2] / "examples"
DESK, ASSISTANT = EXAMPLES / "support-desk/desk.mjs", EXAMPLES / "assistant/assistant.py"


def test_the_examples_are_short():
    assert all(len(path.read_text().splitlines()) < 150 for path in (DESK, ASSISTANT))


def test_support_desk(cluster):
    program, billing = shutil.copy(DESK, PROJECTS / "node"), f"team={fresh()}"
    env = {"GATEWAY": cluster.addresses[0], "CA": cluster.file["ca"], "KEY": str(cluster.folder / "keys/dev.key")}

    def desk(*words):
        output = subprocess.check_output(["node", program, *words], env=os.environ | env, text=True, timeout=TIMEOUT_S)
        return sorted(output.splitlines())

    [refund], [invoice] = desk("open", "ann", "Refund", billing), desk("open", "bob", "Invoice", billing)
    desk("open", "ann", "Login", "team=accounts")
    for _ in range(2):
        desk("set", refund, "status=pending", "agent=sam")
    lines = [f"{refund}\tpending\tsam\tRefund", f"{invoice}\topen\t-\tInvoice"]
    until(lambda: desk("list", billing) == sorted(lines))
    assert desk("list", billing, "status=open") == lines[1:]
    customer = cluster.run("token", "--user", "ann", "--device", "phone").strip()
    change = {"conversation": refund, "details": {"fields": {"status": "closed"}}}
    assert cluster.http(customer, "Conversations/Update", change) == "PERMISSION_DENIED"


def test_assistant(sdks, closing):
    sdk = sdks["asyncio"]
    bot, token = sdk.bot()
    env = {"GATEWAY": sdk.cluster.addresses[0], "CA": sdk.cluster.file["ca"], "BOT_TOKEN": token}
    assert closing(Process([PROJECTS / "asyncio/bin/python", ASSISTANT], env)).line() == f"ready as {bot}\n"
    direct = sdk.user("ann", "Conversations/Create", kind="CONVERSATION_KIND_DIRECT", participants=[bot])[
        "conversation"
    ]
    reader = closing(Driver("go")).begin(
        "subscribe", request={"conversation": direct, "withSignals": True}, **sdk.command()
    )
    reader.read_until(lambda: any("upToDate" in item for item in reader.items))
    words = [str(number) for number in range(20)]
    sdk.user("ann", "Messages/Send", conversation=direct, text=" ".join(words))
    reader.read_until(lambda: len(reader.texts()) == 2)
    assert reader.texts()[1] == f"Your question has 20 words. Backwards, it reads: {' '.join(words[::-1])} "
    streamed = b"".join(text for _, _, text in parts_of(reader)).decode()
    assert streamed and reader.texts()[1].startswith(streamed)
