"""Builds a program for the benchmarks, and prints its command as JSON."""

import json
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

import toolchains

PROGRAMS = {"bullmq": lambda: toolchains.node_jobs("load.mjs"), "asynq": toolchains.asynq}
PROGRAMS["sidekiq"] = lambda: toolchains.sidekiq("load.rb")
PROGRAMS["celery"] = lambda: toolchains.python_jobs("celery_load.py")
PROGRAMS |= {f"{library}-weekend": build for library, build in toolchains.LONG_WEEKENDS.items()}

if __name__ == "__main__":
    print(json.dumps({"command": [str(word) for word in PROGRAMS[sys.argv[1]]()]}))
