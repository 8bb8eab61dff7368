"""ARMAZEM_OPERATOR_SEEDS=FIRST-LAST runs other seeds of operator_model.py."""

import os
import shutil
from pathlib import Path

import pytest

from api.drop_in.operator_model import Operator

# With these, 0.5.0 mixes two times, takes a neighbour's files, prefers an old log, and deletes unsaved writes.
# The last one has logs of two stores with the same sequence numbers, on which RocksDB aborts.
SEEDS = [2, 8, 10, 16, 21, 25, 35, 387]
if asked := os.environ.get("ARMAZEM_OPERATOR_SEEDS"):
    first, last = map(int, asked.split("-"))
    SEEDS = list(range(first, last + 1))
STARTS = 6


@pytest.mark.slow
@pytest.mark.usefixtures("owns_process")
@pytest.mark.parametrize("seed", SEEDS)
def test_each_start_serves_a_true_state_or_gives_advice(seed: int, tmp_path: Path) -> None:
    operator = Operator(tmp_path, seed)
    try:
        operator.run(STARTS)
    except AssertionError as violation:
        violation.add_note(f"{' '.join([*operator.flags, *operator.story])}\n{operator.volume.log()}")
        raise
    shutil.rmtree(tmp_path)
