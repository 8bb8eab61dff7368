"""The documents that a server delivers at /ui/guide/: bookmarks keep working, and links lead somewhere."""

import gzip
import re
import subprocess

import pytest

from support.server import ROOT
from test_links import anchors

# Addresses that a release has served. Never remove one.
KEPT = (
    *("README", "api", "architecture", "clients", "cluster", "cockroachdb", "command-line", "configuration"),
    *("containers", "failures", "histories", "load-tests", "messages", "operations", "problems", "roadmap"),
    *("security", "sql", "testing", "backup", "choosing", "formats", "guarantees", "machines", "metrics", "moving-in"),
    *("own-servers", "performance", "proxies", "recipes", "redis", "sizing", "upgrading"),
)
# The last release whose pages were all in docs/ itself: 0.2.0.
FLAT_RELEASE = "a593ab0"
SOURCES = {path.stem: path for path in (ROOT / "docs").rglob("*.md") if path.parent.name not in ("adr", "design")}
MOVED_TO_PERFORMANCE = (
    "benchmarks",
    *(f"benchmarks-{name}" for name in ("cluster", "list", "tls", "transfer", "watch")),
)


@pytest.fixture
def page(client):
    def read(name):
        answer = client.request("GET", f"/ui/guide/{name}.html", {"Accept-Encoding": "gzip"})
        assert answer.status == 200, name
        assert answer.header("Content-Type").startswith("text/html"), name
        return (gzip.decompress(answer.body) if answer.header("Content-Encoding") else answer.body).decode()

    return read


@pytest.mark.parametrize("name", KEPT)
def test_a_released_address_has_its_page(page, name):
    title = SOURCES[name].read_text("utf-8").partition("\n")[0].removeprefix("# ")
    assert f"<title>{title} · " in page(name)


@pytest.mark.parametrize("name", KEPT)
def test_a_released_anchor_is_still_on_its_page(page, name):
    command = ["git", "-C", ROOT, "show", f"{FLAT_RELEASE}:docs/{name}.md"]
    released = subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)
    if released.returncode != 0:
        pytest.skip(f"the commit {FLAT_RELEASE} cannot be read; use a full clone. git says: {released.stderr}")
    below_the_title = released.stdout.partition("\n")[2]
    missing = anchors(below_the_title) - set(re.findall(r' id="([^"]+)"', page(name)))
    assert not missing, "say in web/cmake/moved_sections.json where these sections are now"


@pytest.mark.parametrize("name", MOVED_TO_PERFORMANCE)
def test_an_address_of_figures_has_the_page_of_performance(page, name):
    assert page(name) == page("performance")


def test_links_between_the_pages_lead_somewhere(page):
    pages = {name: page(name) for name in SOURCES}
    links = {
        (target or name, place)
        for name, text in pages.items()
        for target, place in re.findall(r'<a href="(?:([\w-]+)\.html)?(?:#([^"]+))?"', text)
    }
    assert {target for target, _ in links} == set(pages)
    assert [(target, place) for target, place in links if place and f'id="{place}"' not in pages[target]] == []


def test_the_console_finds_its_advice(page):
    source = (ROOT / "src/monitoring/report.cc").read_text("utf-8")
    places = re.findall(r'"(armazem[a-z]+|[a-z-]+-fails)"', source)
    assert places
    operations = page("operations")
    assert [place for place in places if f'id="{place}"' not in operations] == []
