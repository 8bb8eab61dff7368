"""Links between documents: what a document points to is there, and docs/README.md leads to everything."""
import re
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
FILES = [ROOT / name for name in subprocess.run(["git", "ls-files", "--cached", "--others", "--exclude-standard", "*.md", "docs/**"],
                                                cwd=ROOT, capture_output=True, text=True, check=True).stdout.splitlines()]
DOCUMENTS = sorted({path for path in FILES if path.suffix == ".md" and path.exists()})
LINK = re.compile(r"\]\(([^)\s]+)\)")
CODE = re.compile(r"```.*?```|`[^`\n]*`", re.S)


def anchors(text):
    """As GitHub makes them of headings."""
    headings = re.findall(r"^#+ (.+)$", re.sub(r"```.*?```", "", text, flags=re.S), re.M)
    return {re.sub(r"[^\w\- ]", "", heading.strip().lower()).replace(" ", "-") for heading in headings}


def links(document):
    """[(link, file or folder, anchor)] without those to other sites."""
    found = [link for link in LINK.findall(CODE.sub("", document.read_text())) if not re.match(r"[a-z]+:", link)]
    parts = [link.partition("#") for link in found]
    return [(link, (document.parent / path).resolve() if path else document, anchor) for link, (path, _, anchor) in zip(found, parts)]


@pytest.mark.parametrize("document", DOCUMENTS, ids=lambda path: str(path.relative_to(ROOT)))
def test_links_lead_somewhere(document):
    wrong = [link for link, target, anchor in links(document) if not target.exists()
             or (anchor and target.suffix == ".md" and anchor not in anchors(target.read_text()))]
    assert not wrong


def test_pages_that_programs_and_comments_name_exist():
    command = ["git", "grep", "-oE", r"\bdocs/[a-z/-]+\.md(#[a-z-]+)?", "--", ".", ":!tests/store/compatibility/fixtures"]
    found = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.splitlines()
    named = [(line, *line.partition(":")[2].partition("#")[::2]) for line in found]
    assert [line for line, page, anchor in named if not (ROOT / page).exists()
            or (anchor and anchor not in anchors((ROOT / page).read_text()))] == []


def test_every_document_and_picture_can_be_reached():
    found, new = set(), {ROOT / "docs/README.md"}
    while new:
        found |= new
        pages = [path for path in new if path.suffix == ".md"]
        new = {target for page in pages for _, target, _ in links(page)} - found
        new |= {path for path in DOCUMENTS if path.parent in new} - found  # a link to a folder shows its list
    assert {path for path in FILES if path.exists()} - found == set()
