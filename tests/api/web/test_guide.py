"""The documents that a server delivers at /ui/guide/: each has a page, and links lead somewhere."""

import gzip
import re

import pytest

from support.server import ROOT

SOURCES = {path.stem: path for path in (ROOT / "docs").rglob("*.md") if path.parent.name != "design"}


@pytest.fixture
def page(client):
    def read(name):
        answer = client.request("GET", f"/ui/guide/{name}.html", {"Accept-Encoding": "gzip"})
        assert answer.status == 200, name
        assert answer.header("Content-Type").startswith("text/html"), name
        return (gzip.decompress(answer.body) if answer.header("Content-Encoding") else answer.body).decode()

    return read


@pytest.mark.parametrize("name", sorted(SOURCES))
def test_each_document_has_its_page(page, name):
    title = SOURCES[name].read_text("utf-8").partition("\n")[0].removeprefix("# ")
    assert f"<title>{title} · " in page(name)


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
