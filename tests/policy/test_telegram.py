"""Requires a decision for every text parameter of every Telegram method, and sends a listed word in each shown one.

The methods are read from the sources, and their parameters from aiogram's models. WORD stands for the word.
"""

import itertools
import json
import re
from contextlib import closing
from threading import Thread

import aiogram.methods
import pytest
from protocol import ROOT
from support.cluster import until
from urllib3 import encode_multipart_formdata
from world import BLOCKED, CLEAN


def inline(**button):
    return {"inline_keyboard": [[button]]}


LINK = "https://example.com/WORD"
FILES = ["animation", "audio", "document", "photo", "sticker", "video", "video_note", "voice"]
TEXTS = ["address", "caption", "description", "error_message", "first_name", "last_name", "name", "phone_number"]
TEXTS += ["question", "short_description", "text", "title"]
ENTITIES = [[{"type": "text_link", "offset": 0, "length": 1, "url": LINK}]]
# The values to try, by the name of a parameter, or by its method and name. A file has the value as its name.
SHOWN = {key: ["WORD"] for key in TEXTS + FILES} | {
    "entities": ENTITIES,
    "caption_entities": ENTITIES,
    "commands": [[{"command": "ask", "description": "WORD"}], [{"command": "WORD", "description": "a"}]],
    "menu_button": [{"type": "web_app", "text": "WORD", "web_app": {"url": "https://example.com/"}}],
    "options": [["a", "WORD"], [{"text": "a"}, {"text": "WORD"}]],
    "prices": [[{"label": "WORD", "amount": 900}]],
    "reaction": [[{"type": "emoji", "emoji": "WORD"}]],
    "reply_markup": [inline(text="WORD", callback_data="a"), inline(text="a", url=LINK)],
    "sendMessage reply_markup": [
        inline(text="WORD", callback_data="a"),
        inline(text="a", url=LINK),
        {"keyboard": [["WORD"]]},
        {"keyboard": [["a"]], "input_field_placeholder": "WORD"},
    ],
    "answerCallbackQuery url": [LINK],
    "editMessageMedia media": [{"type": "document", "media": "attach://document", "caption": "WORD"}],
    "sendMediaGroup media": [[{"type": "document", "media": "attach://document", "caption": "WORD"}] * 2],
}
NOT_SHOWN = {
    "it selects something, or is a value for programs": """action, allowed_updates, callback_query_id, certificate,
        chat_id, currency, emoji, file_id, from_chat_id, invite_link, language_code, parse_mode, payload, permissions,
        pre_checkout_query_id, provider_token, reply_parameters, scope, secret_token, type, setWebhook url,
        setChatPhoto photo""",
    "it is refused": """business_connection_id, country_codes, ephemeral_message_parameters, ip_address, provider_data,
        suggested_post_parameters""",
    "it has no effect": """cover, description_entities, description_parse_mode, explanation, explanation_entities,
        explanation_media, explanation_parse_mode, foursquare_id, foursquare_type, google_place_id, google_place_type,
        inline_message_id, link_preview_options, message_effect_id, performer, photo_url, question_entities,
        question_parse_mode, rich_message, start_parameter, thumbnail, vcard, createChatInviteLink name,
        sendAudio title, sendMessageDraft entities, sendPoll description, sendPoll media""",
}
DECISIONS = SHOWN | {name.strip(): [] for names in NOT_SHOWN.values() for name in names.split(",")}
OLD_NAMES = {"getChatMembersCount", "kickChatMember"}
NO_TEXT = {"int", "bool", "float", "None", "class", "list", "Default", "datetime", "timedelta"}
numbers = itertools.count()


def parameters(method):
    return getattr(aiogram.methods, method[0].upper() + method[1:]).model_fields


def paths():
    methods = re.findall(
        r'^    "(\w+)" =>', (ROOT / "extensions/telegram/src/methods/mod.rs").read_text(), re.MULTILINE
    )
    for method in sorted(set(methods) - OLD_NAMES):
        for name, field in parameters(method).items():
            if set(re.findall(r"(\w+)(?![\w.])", str(field.annotation))) - NO_TEXT:
                yield method, name


def values(method, name):
    return DECISIONS.get(f"{method} {name}", DECISIONS.get(name))


class Chat:
    """A group of ann's, in which a bot is an admin."""

    def __init__(self, world):
        self.world, self.ann = world, world.user("ann")
        self.bot = world.bot("helper", "FILES", "MANAGE")
        self.group = self.ann.group(self.bot)
        self.ann("Conversations/ChangeRole", conversation=self.group, user="helper", role="ROLE_ADMIN")

    def call(self, method, **given):
        """The response to a call with these parameters and the other required ones."""
        wanted = {name for name, field in parameters(method).items() if field.is_required()} | {"text", "caption"}
        fields = dict.fromkeys(wanted & {*TEXTS, *FILES, "payload"}, "a") | {"chat_id": f"@{self.group}"}
        fields |= {"latitude": 1, "longitude": 2, "draft_id": 1, "from_chat_id": f"@{self.group}", "currency": "EUR"}
        fields |= {"document": "a", "options": ["a", "b"], "prices": [{"label": "a", "amount": 900}]} | given
        form = {name: value if isinstance(value, str) else json.dumps(value) for name, value in fields.items()}
        form |= {name: (form[name], b"text", "text/plain") for name in FILES if name in form}
        body, content_type = encode_multipart_formdata(form)
        with closing(self.world.connect()) as connection:
            connection.request("POST", f"/bot{self.bot.token}/{method}", body, {"Content-Type": content_type})
            return json.load(connection.getresponse())

    def sent(self, method, **given):
        return {"message_id": self.call(method, **given)["result"]["message_id"]}

    def query(self, kind):
        """The id of the query that ann has just caused."""
        updates = until(lambda: [it for it in self.call("getUpdates", timeout=5)["result"] if kind in it], what=kind)
        self.call("deleteWebhook", drop_pending_updates=True)
        return {f"{kind}_id": updates[-1][kind]["id"]}

    def target(self, method):
        """Creates the message or the query that a method is about, and returns the parameters that name it."""
        match method:
            case "editMessageText" | "editMessageReplyMarkup" | "setMessageReaction":
                return self.sent("sendMessage", text="b")
            case "editMessageCaption" | "copyMessage":
                return self.sent("sendDocument", caption="b")
            case "editMessageMedia":
                return self.sent("sendDocument") | {"media": {"type": "document", "media": "attach://document"}}
            case "editMessageLiveLocation" | "stopMessageLiveLocation":
                return self.sent("sendLocation", live_period=600)
            case "setChatMenuButton":
                return {"chat_id": ""}
            case "stopPoll":
                return self.sent("sendPoll")
            case "answerCallbackQuery":
                seq = self.sent("sendMessage", reply_markup=inline(text="a", callback_data="a"))["message_id"]
                self.ann("Bots/PressButton", conversation=self.group, seq=seq, data="a")
                return self.query("callback_query")
            case "answerPreCheckoutQuery":
                # A checkout waits for the bot's answer.
                invoice = {"conversation": self.group, "seq": self.sent("sendInvoice")["message_id"]}
                Thread(target=lambda: self.ann.outcome("Payments/Checkout", **invoice)).start()
                return self.query("pre_checkout_query")
        return {}


@pytest.fixture(scope="module")
def chat(world):
    return Chat(world)


def test_every_text_parameter_has_a_decision():
    assert [path for path in paths() if values(*path) is None] == [], "add these to SHOWN or NOT_SHOWN"
    assert not DECISIONS.keys() - {key for method, name in paths() for key in (name, f"{method} {name}")}


@pytest.mark.parametrize(("method", "name"), [path for path in paths() if values(*path)])
def test_a_listed_word_is_refused(chat, method, name):
    for template in values(method, name):
        target = chat.target(method)
        for word in BLOCKED, CLEAN:
            value = json.loads(json.dumps(template).replace("WORD", f"{word}_{next(numbers)}"))
            response = chat.call(method, **target | {name: value})
            assert response["ok"] if word == CLEAN else "WORD_BLOCKED" in json.dumps(response), (value, response)
