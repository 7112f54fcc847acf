"""scenarios.toml, the tests and the manual agree."""

import importlib
import inspect
from fnmatch import filter as matching
from pathlib import Path

from manual import PAGE
from scenarios import COLUMNS, SCENARIOS, current_page


def fixtures_by_test():
    modules = [importlib.import_module(path.stem) for path in Path(__file__).parent.glob("test_*.py")]
    return {
        f"{module.__name__.removeprefix('test_')}::{name.removeprefix('test_')}": set(
            inspect.signature(test).parameters
        )
        for module in modules
        for name, test in vars(module).items()
        if name.startswith("test_")
    }


def test_each_feature_has_tests_and_each_shared_test_a_feature():
    tests = fixtures_by_test()
    # These fixtures run a test once for each SDK.
    unlisted = shared = {name for name, fixtures in tests.items() if fixtures & {"sdk", "play"}}
    for feature, row in SCENARIOS.items():
        found = [matching(tests, pattern) for pattern in row["tests"]]
        assert all(found), f"{feature}: a pattern matches no test"
        names = {name for names in found for name in names}
        assert names & shared or not row.keys() >= set(COLUMNS), f"{feature}: no test runs on all SDKs"
        unlisted = unlisted - names
    assert not unlisted


def test_the_table_of_features_is_current():
    assert PAGE.read_text() == current_page(), "run 'scripts/backends.sh generate'"
