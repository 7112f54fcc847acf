"""File upload (XEP-0363), and attachments in both directions."""

import base64
import os
from urllib.parse import urlsplit
from xml.sax.saxutils import escape, quoteattr

import pytest
from wire import condition
from world import until

UPLOAD = "urn:xmpp:http:upload:0"
PNG = base64.b64decode(
    "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mP8z8BQDwAEhQGAhKmMIQAAAABJRU5ErkJggg=="
)
PNG_SIZE = len(PNG)


def request(cluster, client, name="dot.png", size=PNG_SIZE, kind="image/png"):
    payload = f"<request xmlns='{UPLOAD}' filename={quoteattr(name)} size='{size}' content-type='{kind}'/>"
    return client.iq("get", payload, cluster.uploads)


def slot(cluster, client, *args):
    response = request(cluster, client, *args)
    return [response.find(f"slot/{name}").get("url") for name in ("put", "get")]


def fetch(cluster, url, method="GET", body=None, **headers):
    return cluster.http(method, urlsplit(url).path, body, headers)


def status(cluster, url, method="GET", body=None):
    return fetch(cluster, url, method, body)[0]


def upload(cluster, client, name="dot.png", content=PNG, kind="image/png"):
    put, get = slot(cluster, client, name, len(content), kind)
    assert status(cluster, put, "PUT", content) == 201
    return get


def share(client, to, url, kind="chat", origin=None):
    origin_id = f"<origin-id xmlns='urn:xmpp:sid:0' id='{origin}'/>" if origin else ""
    oob = f"<x xmlns='jabber:x:oob'><url>{escape(url)}</url></x>"
    client.send(f"<message type='{kind}' to='{to}' id='m'><body>{escape(url)}</body>{oob}{origin_id}</message>")


def files(user, conversation):
    return user.call("Files/List", conversation=conversation).get("files", [])


def max_size(cluster, client):
    info = client.get("<query xmlns='http://jabber.org/protocol/disco#info'/>", cluster.uploads)
    assert info.find(f".//feature[@var='{UPLOAD}']") is not None
    return int(info.find(".//field[@var='max-file-size']/value").text)


def test_an_upload_becomes_an_attachment_and_ends_with_its_message(cluster, ann, bob):
    conversation, client, reader = ann.direct(bob), ann.connect(), bob.connect()
    url = upload(cluster, client)
    assert fetch(cluster, url)[2] == PNG
    share(client, bob.jid, url)
    [file] = until(lambda: files(bob, conversation))
    assert (file["name"], file["kind"], file["hasThumbnail"]) == ("dot.png", "FILE_KIND_PICTURE", True)
    assert cluster.http("GET", f"/{file['url']}")[2] == PNG
    assert not bob.history(conversation)[-1].get("text"), "the sender's URL is not shown"
    received = reader.expect("message/x/url").find("x/url").text
    assert received != url and received.endswith("/dot.png")
    for link in (url, received):
        code, headers, body = fetch(cluster, link)
        assert (code, headers["content-type"], body) == (200, "image/png", PNG)
        assert fetch(cluster, link, "HEAD")[1]["content-length"] == str(len(PNG))
    ann.call("Messages/Delete", conversation=conversation, seq=file["seq"])
    assert [status(cluster, link) for link in (url, received)] == [404, 404]


def test_a_resend_makes_one_file_and_a_forward_makes_a_copy(cluster, ann, bob, carol):
    first, second, client, reader = ann.direct(bob), bob.direct(carol), ann.connect(), bob.connect()
    url = upload(cluster, client)
    for _ in range(2):
        share(client, bob.jid, url, origin="once")
    client.send(f"<message type='chat' to='{bob.jid}'><body>marker</body></message>")
    reader.expect("message/body[.='marker']")
    client.absent("message[@type='error']")
    [original] = files(bob, first)
    share(reader, carol.jid, reader.expect("message/x/url").find("x/url").text)
    [copy] = until(lambda: files(carol, second))
    ann.call("Messages/Delete", conversation=first, seq=original["seq"])
    assert cluster.http("GET", f"/{copy['url']}")[2] == PNG


def test_a_url_as_the_whole_body_becomes_an_attachment(cluster, ann, bob):
    conversation, client = ann.direct(bob), ann.connect()
    client.send(f"<message type='chat' to='{bob.jid}'><body>{upload(cluster, client)}</body></message>")
    assert until(lambda: files(bob, conversation))[0]["name"] == "dot.png"


def test_the_url_of_somebody_elses_file_is_only_text(cluster, ann, bob, carol):
    conversation, url = bob.direct(carol), upload(cluster, ann.connect())
    share(bob.connect(), carol.jid, url)
    until(lambda: carol.history(conversation)[-1].get("text") == url)
    assert files(carol, conversation) == []


def test_a_url_ends_when_its_user_leaves_the_room(cluster, ann, bob):
    group, clients = ann.group(bob), [ann.connect(), bob.connect()]
    for client in clients:
        client.send(f"<presence to='{cluster.room(group)}/me'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
        client.expect("message/subject")
    share(clients[0], cluster.room(group), upload(cluster, clients[0]), "groupchat")
    received = clients[1].expect("message[@type='groupchat']/x/url").find("x/url").text
    assert status(cluster, received) == 200
    ann.call("Conversations/RemoveParticipant", conversation=group, user=bob.id)
    assert status(cluster, received) == 404


def test_a_slot_takes_one_body_of_its_size(cluster, ann, bob):
    client = ann.connect()
    put, get = slot(cluster, client)
    assert status(cluster, get) == 404
    share(client, bob.jid, get)
    client.expect("message[@type='error']")
    assert [status(cluster, put, "PUT", body) for body in (PNG + b"x", PNG[1:])] == [413, 400]
    assert status(cluster, get, "PUT", PNG) == 404, "a download URL does not upload"
    *start, grant, name = put.split("/")
    forged = "/".join([*start, grant[:-9] + ("A" if grant[-9] != "A" else "B") + grant[-8:], name])
    assert status(cluster, forged, "PUT", PNG) == 404
    assert [status(cluster, put, "PUT", body) for body in (PNG, PNG[::-1])] == [201, 409]
    assert fetch(cluster, get)[2] == PNG


@pytest.mark.parametrize("name", ["eins zwei.dat", "б1。.jpg", "Test%2F.txt", "a#b?c&d", "../../x.html", ".."])
def test_any_name_survives(cluster, ann, bob, name):
    conversation, client = ann.direct(bob), ann.connect()
    url = upload(cluster, client, name, b"<script>alert(1)</script>", "text/html")
    assert url.isascii() and "/.." not in url and not urlsplit(url).query
    assert fetch(cluster, url)[1]["content-type"] == "application/octet-stream"
    share(client, bob.jid, url)
    assert until(lambda: files(bob, conversation))[0]["name"] == name


def test_a_large_file_arrives_whole(cluster, ann, bob):
    content, client, reader = os.urandom(5_000_000), ann.connect(), bob.connect()
    share(client, bob.jid, upload(cluster, client, "big.bin", content, "application/octet-stream"))
    url = reader.expect("message/x/url").find("x/url").text
    assert fetch(cluster, url)[2] == content
    assert fetch(cluster, url, Range="bytes=4999990-")[2] == content[-10:]


def test_a_bad_request_gets_no_slot(cluster, ann):
    client = ann.connect()
    for name, size in [("", 1), ("x", 0), ("x", -1), ("x", "filesize"), ("x", 2**64), ("x" * 256, 1)]:
        assert condition(request(cluster, client, name, size)) == "bad-request", (name, size)


def test_the_policy_holds(cluster, ann, policy):
    client = ann.connect()
    policy(maxFileBytes=1000, fileTypes=["image/png"])
    until(lambda: max_size(cluster, client) == 1000)
    too_large = request(cluster, client, size=1001)
    assert condition(too_large) == "not-acceptable"
    assert too_large.find("error/file-too-large/max-file-size").text == "1000"
    assert condition(request(cluster, client, kind="text/plain")) == "not-acceptable"
    gif = base64.b64decode("R0lGODlhAQABAIAAAAAAAP///yH5BAEAAAAALAAAAAABAAEAAAIBRAA7")
    put, get = slot(cluster, client, "dot.png", len(gif))
    assert (status(cluster, put, "PUT", gif), status(cluster, get)) == (415, 404)


def test_a_page_may_upload(cluster, ann):
    put, _ = slot(cluster, ann.connect())
    origin = {"Origin": "http://localhost:3000"}
    asked = {"Access-Control-Request-Method": "PUT", "Access-Control-Request-Headers": "content-type"}
    headers = fetch(cluster, put, "OPTIONS", **origin, **asked)[1]
    assert (
        "PUT" in headers["access-control-allow-methods"] and "content-type" in headers["access-control-allow-headers"]
    )
    code, headers, _ = fetch(cluster, put, "PUT", PNG, **origin)
    assert (code, headers["access-control-allow-origin"]) == (201, origin["Origin"])


def test_a_suspension_ends_a_slot_and_an_erasure_removes_unsent_uploads(cluster, ann):
    client = ann.connect()
    url, (put, _) = upload(cluster, client), slot(cluster, client)
    cluster.admin("Admin/SuspendUser", user=ann.id)
    client.stream_error()
    assert status(cluster, put, "PUT", PNG) == 403
    ann.erase()
    assert status(cluster, url) == 404, "a revoked token with a file gets 401"


def test_a_backup_with_staged_uploads_and_passwords_restores(cluster, ann, bob, tmp_path):
    conversation, client = ann.direct(bob), ann.connect()
    ann.call("Users/CreateDevicePassword", device="gajim")
    upload(cluster, client)
    share(client, bob.jid, upload(cluster, client))
    until(lambda: files(bob, conversation))
    cluster.run("admin", "backup", "create", tmp_path, "--files", cluster.folder / "files")
    cluster.run("admin", "backup", "drill", tmp_path)
