"""A bot that streams its answers, several at a time. It needs the Python backend SDK.

BOT_TOKEN=$(stentor admin bot create assistant) python3 examples/assistant/assistant.py

GATEWAY and CA are as in docs/sdks/backends.md, "First program".
"""

import asyncio
import os
import sys
from collections.abc import AsyncIterator
from pathlib import Path

from stentor import AsyncBackend, AsyncClient, StentorError, v1

CA = Path(os.environ["CA"]).read_bytes()


async def generate(question: str) -> AsyncIterator[str]:
    """Stands for a language model. Yield the tokens of yours here."""
    words = question.split()
    for word in f"Your question has {len(words)} words. Backwards, it reads:".split() + words[::-1]:
        await asyncio.sleep(0.03)
        yield f"{word} "


async def answer(bot: AsyncClient, update: v1.BotUpdate) -> None:
    # With the update's number as the client id, a restart continues the same stream and sends no second message.
    message = v1.Send(conversation=update.conversation, client_id=f"update-{update.number}")
    try:
        # Readers see the text grow. The end of the block sends all of it as one message.
        async with bot.stream_answer(message) as writer:
            async for token in generate(update.event.text):
                writer.write(token)
    except StentorError as error:
        # CLIENT_ID_REUSED: the update was answered before a restart, in other words.
        if error.reason != "CLIENT_ID_REUSED":
            print(f"update {update.number}: {error}", file=sys.stderr)


async def main() -> None:
    async with AsyncBackend(f"https://{os.environ['GATEWAY']}", ca=CA) as backend:
        bot = backend.with_token(os.environ["BOT_TOKEN"])
        print("ready as", (await bot.bots.get_me()).bot.user, flush=True)
        poll = v1.GetUpdatesRequest(wait_ms=50_000)
        while True:
            try:
                updates = (await bot.bots.get_updates(poll)).updates
            except StentorError as error:
                if not error.retryable:
                    raise
                print(f"still waiting for the cluster: {error}", file=sys.stderr)
                await asyncio.sleep(1 + error.retry_after)
                continue
            await asyncio.gather(*(answer(bot, it) for it in updates if it.kind == v1.BOT_UPDATE_KIND_MESSAGE))
            # The next poll confirms these updates. Unconfirmed ones come again after a restart.
            if updates:
                poll.after = updates[-1].number


if __name__ == "__main__":
    asyncio.run(main())
