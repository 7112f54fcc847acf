"""The manual agrees with the scenarios. With WRITE_TABLE, the test rewrites the manual."""

import os

import test_scenarios
from table import PAGE, page_with


def test_the_table_of_features_is_current():
    page = page_with([test for name, test in vars(test_scenarios).items() if name.startswith("test_")])
    if "WRITE_TABLE" in os.environ:
        PAGE.write_text(page)
    assert PAGE.read_text() == page, "run 'tests/devices.sh table'"
