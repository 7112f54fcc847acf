"""Each supported feature is advertised where clients look for it."""

import pytest
from world import advertised

MUC = "http://jabber.org/protocol/muc"
CONTENT = [
    "http://jabber.org/protocol/chatstates",
    "urn:xmpp:chat-markers:0",
    "urn:xmpp:message-correct:0",
    "urn:xmpp:message-retract:1",
    "urn:xmpp:reactions:0",
    "urn:xmpp:receipts",
    "urn:xmpp:reply:0",
]
EXPECTED = {
    "stream": ["urn:ietf:params:xml:ns:xmpp-bind", "urn:xmpp:csi:0", "urn:xmpp:sm:3"],
    "server": ["jabber:iq:roster", "urn:xmpp:blocking", "urn:xmpp:carbons:2", "urn:xmpp:ping", "vcard-temp"],
    "account": ["urn:xmpp:mam:2", "urn:xmpp:sid:0"],
    "contact": CONTENT,
    "rooms": [MUC],
    "room": [MUC, f"{MUC}#self-ping-optimization", "urn:xmpp:mam:2", "urn:xmpp:occupant-id:0", "urn:xmpp:sid:0"],
    "uploads": ["urn:xmpp:http:upload:0"],
}


def test_all_features_are_advertised(ann, bob):
    features = advertised(ann, bob)
    missing = [(entity, name) for entity, names in EXPECTED.items() for name in names if name not in features[entity]]
    assert not missing


@pytest.mark.parametrize("service", ["rooms", "uploads"])
def test_the_server_lists_its_services(cluster, ann, service):
    items = ann.connect().get("<query xmlns='http://jabber.org/protocol/disco#items'/>", cluster.domain)
    assert getattr(cluster, service) in [item.get("jid") for item in items.iter("item")]
