import pytest

from support.ci.checkout import Checkout


@pytest.fixture
def checkout(tmp_path):
    (tmp_path / "test_skips.py").write_text("import pytest\ndef test_it(): pytest.skip('not here')\n")
    return Checkout(tmp_path)
