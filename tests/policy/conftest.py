"""One cluster for all tests."""

from collections.abc import Iterator

import pytest
from world import World


@pytest.fixture(scope="session")
def world(request: pytest.FixtureRequest) -> Iterator[World]:
    with World() as world:
        world.start()
        yield world
        world.failed = request.session.testsfailed > 0
