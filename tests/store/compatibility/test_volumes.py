"""A volume of a released `armazem redis-server` starts without a question, and still leads back to Redis."""

from pathlib import Path

import pytest

from compatibility.recorded import expected_of, fixtures, unpack
from compatibility.volume_sample import KINDS, observe
from support.redis_volume import Volume, send


@pytest.mark.usefixtures("owns_process")
@pytest.mark.parametrize("name", fixtures("volume/*.tar.gz"))
def test_the_store_wins_over_the_older_files_of_redis(name: str, tmp_path: Path) -> None:
    options = KINDS[Path(name).name.removesuffix(".tar.gz")]
    volume = Volume(tmp_path)
    volume.path.rmdir()
    unpack(name, volume.path)
    with volume.ours(*options) as redis:
        assert observe(volume) == expected_of(name)
        send(redis, "APPEND origin +today; SAVE")
        saved = observe(volume)
    with volume.theirs(*options):
        assert observe(volume) == saved
