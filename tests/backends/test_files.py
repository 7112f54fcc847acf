"""Uploads and downloads."""

import os

import pytest
from conftest import fresh
from drivers import Failure

PIECE = 4 << 20


@pytest.fixture
def upload(sdk, tmp_path):
    def run(conversation, content, who="ann", file=None, **options):
        (path := tmp_path / "sent").write_bytes(content)
        fields = {"conversation": conversation, "path": str(path), "file": file or {}}
        return sdk.driver.begin("upload", **fields, **sdk.command(who, **options)).result()

    return run


@pytest.fixture
def download(sdk, tmp_path):
    def run(conversation, file, who="bob", **options):
        fields = {"conversation": conversation, "id": file, "path": str(path := tmp_path / "received")}
        sdk.driver.begin("download", **fields, **sdk.command(who, **options)).result()
        return path.read_bytes()

    return run


def test_a_file_is_sent_and_downloaded(sdk, upload, download):
    group = sdk.group("ann", "bob")
    described = {"name": "grüße, 1.csv", "contentType": "text/csv", "kind": "file"}
    for content in b"", b"a,b\n":
        file = upload(group, content, file=described)
        sdk.call("Messages/Send", {"conversation": group, "files": [file]})
        (found,) = sdk.user("bob", "Files/Get", conversation=group, ids=[file])["files"]
        assert (found["name"], found["contentType"]) == (described["name"], "text/csv")
        assert download(group, file) == content


def test_transfers_continue_after_broken_connections(sdk, relay, upload, download):
    group, content = sdk.group(), os.urandom(PIECE + 1000)
    relay.cut_after = PIECE * 3 // 4
    file = upload(group, content, url=[relay.url])
    assert relay.connections > 1
    # The first gateway never completes a piece.
    assert download(group, file, "ann", url=[relay.url, sdk.cluster.urls[0]]) == content


def test_refused_transfers(sdk, upload, download):
    group = sdk.group("ann", "bob")
    with pytest.raises(Failure, match="NOT_A_PARTICIPANT") as caught:
        upload(group, b"a", "eve")
    assert ("participant" in caught.value.message, caught.value.retryable) == (True, False)
    with pytest.raises(Failure, match="UNKNOWN_FILE"):
        download(group, upload(group, b"unsent"))
    with pytest.raises(Failure, match="BAD_ID"):
        download(group, "a/../b")
    user = fresh()
    assert upload(sdk.group(user), b"a", {"token": f"{sdk.token(user, -3600)} {sdk.token(user)}"})
