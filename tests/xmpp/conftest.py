"""Fixtures: one cluster for all scenarios, and new users for each."""

import itertools
import tempfile

import pytest
from cluster import ApiError, Cluster, User, until

numbers = itertools.count(1)


@pytest.fixture(scope="session")
def shared_cluster():
    with tempfile.TemporaryDirectory(prefix="stentor-xmpp-") as folder:
        cluster = Cluster(folder)
        yield cluster
        cluster.stop()


@pytest.fixture
def cluster(shared_cluster):
    logged = shared_cluster.log.stat().st_size
    yield shared_cluster
    while shared_cluster.clients:
        shared_cluster.clients.pop().drop()
    log = shared_cluster.log.read_bytes()[logged:].decode(errors="replace")
    print(log)
    assert shared_cluster.process.poll() is None and "panicked" not in log


@pytest.fixture
def user(cluster):
    """Makes a new user whose id begins with the given name."""
    return lambda name="user": User(cluster, f"{name}{next(numbers)}")


@pytest.fixture
def ann(user):
    return user("ann")


@pytest.fixture
def bob(user):
    return user("bob")


@pytest.fixture
def carol(user):
    return user("carol")


@pytest.fixture
def tea(cluster, ann, bob, carol):
    """A group of ann, bob and carol, and its room."""
    group = ann.group(bob, carol)
    return group, cluster.room(group)


@pytest.fixture
def policy(cluster):
    """Sets the app's policy until the test ends. The gateway hears of it a moment later."""
    yield lambda **policy: cluster.admin("Admin/SetAppConfig", config={"policy": policy})
    # Guests are the sign that the gateway has each change.
    guest = cluster.token("guest", gst=True)
    for guests in (True, False):
        cluster.admin("Admin/SetAppConfig", config={"policy": {"guests": guests}})
        until(lambda guests=guests: guests == accepts(cluster, guest))


def accepts(cluster, token):
    try:
        cluster.call(token, "Conversations/ListPublic")
    except ApiError:
        return False
    return True
