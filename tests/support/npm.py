"""Tools from npm, as a package-lock.json says."""
import fcntl
import hashlib
import shutil
import subprocess

MISSING = None if shutil.which("node") and shutil.which("npm") else "node and npm are not installed"


def build(folder):
    """Runs the `build` script of a package."""
    install(folder)
    subprocess.run(["npm", "run", "build"], cwd=folder, check=True)


def copy(folder, target):
    """Returns a copy of a package, with its tools. A build rewrites `dist`, so tests that run side by side need their own."""
    shutil.copytree(folder, target, ignore=shutil.ignore_patterns("node_modules", "dist"))
    (target / "node_modules").symlink_to(install(folder))
    return target


def install(folder):
    """The path of node_modules in `folder`, installed again only when the lock file has changed."""
    lock = hashlib.sha256((folder / "package-lock.json").read_bytes()).hexdigest()
    stamp = folder / "node_modules" / ".armazem-lock"
    with open(folder / "package-lock.json") as shared:
        fcntl.flock(shared, fcntl.LOCK_EX)  # one of the processes of pytest -n installs, the others wait
        if not stamp.exists() or stamp.read_text() != lock:
            done = subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"], cwd=folder,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=600)
            assert done.returncode == 0, f"npm ci failed:\n{done.stdout}"
            stamp.write_text(lock)
    return folder / "node_modules"
