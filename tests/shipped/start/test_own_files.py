"""A cluster takes no folder with other files, and removes only its own."""

import subprocess
import sys

import pytest

from cluster import Cluster, backup, own_files
from cluster.archive import restoring
from containers import render
from containers.layout import STORES, Choices, Deployment
from support.server import ROOT, child_environment


def script(*words):
    variables = child_environment({"PYTHONPATH": str(ROOT / "scripts")})
    command = [sys.executable, "-B", "-m", *map(str, words)]
    done = subprocess.run(command, env=variables, capture_output=True, text=True, timeout=60, check=False)
    return done.returncode, done.stdout + done.stderr


@pytest.mark.parametrize("kind", ["cluster", "containers"])
@pytest.mark.parametrize("name", ["monday.dump", "logs"])
def test_a_folder_with_other_files_is_refused(tmp_path, kind, name):
    (tmp_path / name).write_text("mine")
    code, text = script(kind, "start", "--data", tmp_path)
    assert code == 1 and f"has other files, such as {name}" in text, text
    assert [path.name for path in tmp_path.iterdir()] == [name]


def test_a_new_disk_and_an_interrupted_start_are_accepted_but_not_the_other_kind(tmp_path):
    for name in "lost+found", "unchecked", "secrets", "cluster.json":
        (tmp_path / name).touch()
        own_files.require_own_or_empty(tmp_path / "cluster.json")
    with pytest.raises(ValueError, match="has other files"):
        own_files.require_own_or_empty(tmp_path / "deployment.json")


def test_a_wipe_keeps_other_files(tmp_path):
    cluster = Cluster.make(tmp_path, free_ports=True)
    cluster.settings.save()
    for name in *cluster.components, "backups":
        (tmp_path / name).mkdir(exist_ok=True)
    (tmp_path / "monday.dump").write_text("mine")
    code, text = script("cluster", "stop", "--wipe", "--data", tmp_path)
    assert code == 0 and "kept what it has not made: backups, monday.dump" in text, text
    assert sorted(path.name for path in tmp_path.iterdir()) == ["backups", "monday.dump"]


@pytest.mark.parametrize("store", sorted(STORES))
def test_a_wipe_removes_all_files_of_the_containers(tmp_path, store):
    deployment = Deployment(tmp_path / "data", Choices(net="10.0.0", store=store))
    deployment.save()
    render.render(deployment)
    own_files.remove(deployment.data)
    assert not deployment.data.exists()


@pytest.mark.parametrize("action", [["--status"], ["--backup", "monday.dump"], ["--rolling-restart"]])
def test_a_size_is_not_ignored(tmp_path, action):
    code, text = script("cluster", "start", "--data", tmp_path, *action, "--apis", 4)
    assert code == 1 and "--apis would have no effect" in text, text


def press_ctrl_c(*_):
    raise KeyboardInterrupt


def test_a_person_can_cancel_the_restore_of_a_file(tmp_path, monkeypatch, capsys):
    for stream in sys.stdin, sys.stdout:
        monkeypatch.setattr(stream, "isatty", lambda: True)
    monkeypatch.setattr("time.sleep", press_ctrl_c)
    with pytest.raises(KeyboardInterrupt):
        restoring.confirm(None, tmp_path / "monday.dump", None)
    assert "Press Ctrl-C within 10 s" in capsys.readouterr().out


def test_a_restore_that_is_interrupted_while_it_stops_the_apis_says_so():
    said = []
    with pytest.raises(KeyboardInterrupt), backup.without_processes(None, None, None, said.append, None, press_ctrl_c):
        pass
    assert said[0].startswith("The APIs are stopped")
