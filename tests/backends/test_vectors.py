"""Tokens and webhooks: the vectors that all SDKs share, and the keys that the server takes."""

import base64
import hmac
import json
from pathlib import Path

import jwt
import pytest
from conftest import KEYS, fresh, pem, public_pem
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import PrivateFormat
from drivers import Failure

VECTORS = json.loads(Path(__file__).with_name("vectors.json").read_text())
P256_PARAMETERS = "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n"


def outcome(sdk, op, **fields):
    try:
        return sdk.driver.begin(op, **fields).result()
    except Failure as failure:
        return failure.reason


def test_token_vectors(sdk):
    for algorithm, key in KEYS.items():
        for vector in VECTORS["tokens"]:
            signer = {"app": "shop", "kid": "k1", "key": pem(key), **vector.get("signer", {})}
            token = outcome(sdk, "sign", signer=signer, claims=vector["claims"])
            if isinstance(vector["result"], str):
                assert token == vector["result"], vector["name"]
                continue
            decoded = jwt.PyJWS().decode_complete(token, key.public_key(), [algorithm])
            assert decoded["header"] == {"alg": algorithm, "kid": "k1", "typ": "JWT"}
            assert json.loads(decoded["payload"]) == vector["result"], vector["name"]


def test_webhook_vectors(sdk):
    for vector in VECTORS["webhooks"]:
        fields = {name: vector[name] for name in ("secrets", "headers", "nowMs")}
        result = outcome(sdk, "verify", body=base64.b64encode(vector["body"].encode()).decode(), **fields)
        if isinstance(result, dict):
            assert result.pop("payload") == json.loads(vector["body"])
        assert result == vector["result"], vector["name"]


def test_batches_are_unpacked(sdk):
    def verify_all(payload, key=bytes(24)):
        body = json.dumps(payload).encode()
        signature = base64.b64encode(hmac.digest(key, b"request.1." + body, "sha256")).decode()
        headers = {"webhook-id": "request", "webhook-timestamp": "1", "webhook-signature": f"v1,{signature}"}
        fields = {"secrets": ["whsec_" + "A" * 32], "headers": headers, "nowMs": 1000}
        return outcome(sdk, "verifyAll", body=base64.b64encode(body).decode(), **fields)

    def batch(events):
        return {"type": "webhook.batch", "data": {"events": events}}

    items = [{"type": "message.created", "data": {"id": name, "kind": "FEED_ENTRY_KIND_EVENT"}} for name in "ab"]
    events = [{"id": it["data"]["id"], "type": it["type"], "payload": it, "entry": it["data"]} for it in items]
    assert verify_all(batch(items)) == events
    assert verify_all(items[0]) == [{**events[0], "id": "request"}]
    assert verify_all(batch(items), key=b"another") == "BAD_SIGNATURE"
    for bad in None, {}, [None], [{"data": {"id": 1}}], [{"data": {**items[0]["data"], "fromSeq": "x"}}]:
        assert verify_all(batch(bad)) == "MALFORMED", bad


def test_an_unset_secret_is_no_key(sdk):
    vector = VECTORS["webhooks"][0]
    fields = {"body": base64.b64encode(vector["body"].encode()).decode(), "headers": vector["headers"], "nowMs": 0}
    for unset in None, "", "null", "None", "whsec_" + base64.b64encode(bytes(23)).decode():
        assert outcome(sdk, "verify", secrets=[*vector["secrets"], unset], **fields) == "MALFORMED", unset


def test_the_server_takes_each_key_type(sdk):
    older = {name: pem(KEYS[name], PrivateFormat.TraditionalOpenSSL) for name in ("ES256", "RS256")}
    keys = [(name, pem(key)) for name, key in KEYS.items()]
    for kid, key in [*keys, *older.items(), ("ES256", P256_PARAMETERS + older["ES256"])]:
        assert sdk.call("Users/CountUnread", {}, fresh(), signer={"app": sdk.app, "kid": kid, "key": key}) == {}


def test_other_keys_are_refused(sdk):
    unfit = [ec.generate_private_key(ec.SECP384R1()), rsa.generate_private_key(65537, 1024)]
    for key in [*map(pem, unfit), public_pem(KEYS["EdDSA"]), "secret", ""]:
        assert outcome(sdk, "sign", signer={**sdk.signer, "key": key}, claims={"user": "ann"}) == "MALFORMED"


def test_a_user_is_no_admin_and_stays_in_the_app(sdk, sdks):
    assert "apps" in sdk.call("Admin/ListApps", {}, {"admin": "shop"})
    with pytest.raises(Failure, match="ADMIN_ONLY"):
        sdk.call("Admin/ListApps", {})
    other = next(other for other in sdks.values() if other is not sdk)
    with pytest.raises(Failure, match="UNKNOWN_CONVERSATION"):
        sdk.call("Conversations/Show", {"conversation": other.group()})
