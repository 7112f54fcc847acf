"""Checks results of the Bot API, which come as JSON pairs of method and result on the standard input, against aiogram's models.

It also checks that each parameter of a supported method is read, refused, or named in the manual as one without effect.
"""

import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path

import aiogram
from pydantic import BaseModel, TypeAdapter, ValidationError

ROOT = Path(__file__).parents[4]
MANUAL = (ROOT / "docs/features/telegram.md").read_text()
SOURCES = "".join(
    path.read_text().split("#[cfg(test)]\nmod")[0] for path in ROOT.glob("extensions/telegram/src/**/*.rs")
)
CLASSES = [getattr(aiogram.methods, name) for name in aiogram.methods.__all__]
METHODS = {it.__api_method__: it for it in CLASSES if isinstance(getattr(it, "__api_method__", None), str)}
METHODS |= {"kickChatMember": METHODS["banChatMember"], "getChatMembersCount": METHODS["getChatMemberCount"]}
# pyTelegramBotAPI requires the first two.
EXTRA_KEYS = {"has_topic_sidebar", "needs_inline_query_location", "stentor_currency"}


def unknown_keys(value: object) -> Iterator[str]:
    if isinstance(value, BaseModel):
        yield from (f"{type(value).__name__}.{key}" for key in (value.model_extra or {}) if key not in EXTRA_KEYS)
        value = list(value.__dict__.values())
    if isinstance(value, list):
        for item in value:
            yield from unknown_keys(item)


def problems() -> Iterator[str]:
    if f"Bot API {aiogram.__api_version__} " not in MANUAL:
        yield f"the manual does not state the version {aiogram.__api_version__}"
    for name in re.findall(r'^    "(\w+)" => \w+::', SOURCES, re.MULTILINE):
        undecided = [
            key for key in METHODS[name].model_fields if f'"{key}"' not in SOURCES and f"`{key}`" not in MANUAL
        ]
        yield from (f"{name} ignores {key}" for key in undecided)
    for name, result in json.load(sys.stdin):
        try:
            parsed = TypeAdapter(METHODS[name].__returning__).validate_python(result)
        except ValidationError as error:
            yield f"{name}: {error}"
        else:
            yield from (f"{name} has the unknown key {key}" for key in unknown_keys(parsed))


sys.exit("\n".join(problems()) or 0)
