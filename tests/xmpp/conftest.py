"""Fixtures: one cluster for all scenarios, and new users for each."""

import itertools

import pytest
from support.cluster import ApiError
from world import User, XmppCluster

numbers = itertools.count(1)


@pytest.fixture(scope="session")
def shared_cluster(request):
    with XmppCluster() as cluster:
        yield cluster.dev()
        cluster.failed = request.session.testsfailed > 0


@pytest.fixture
def cluster(shared_cluster):
    logged = shared_cluster.log.stat().st_size
    yield shared_cluster
    shared_cluster.drop_clients()
    log = shared_cluster.log.read_bytes()[logged:].decode(errors="replace")
    print(log)
    assert shared_cluster.children["dev"].poll() is None and "panicked" not in log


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
        cluster.everywhere(lambda _, guests=guests: guests == accepts(cluster, guest))


def accepts(cluster, token):
    try:
        cluster.call(token, "Conversations/ListPublic")
    except ApiError:
        return False
    return True
