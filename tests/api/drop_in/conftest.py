from pathlib import Path

import pytest

from support.redis_volume import Volume


@pytest.fixture
def volume(tmp_path: Path, owns_process: None) -> Volume:
    return Volume(tmp_path)
