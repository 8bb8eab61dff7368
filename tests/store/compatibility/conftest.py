"""Fixtures for the tests that need PostgreSQL or RabbitMQ."""

import pytest

from compatibility.servers import Schema, Unavailable, VirtualHost

pytest.register_assert_rewrite("compatibility.collection_sample", "compatibility.recorded", "compatibility.sample")


def or_skip(make):
    try:
        return make()
    except Unavailable as missing:
        pytest.skip(str(missing))


@pytest.fixture
def schema():
    with or_skip(Schema) as made:
        yield made


@pytest.fixture
def virtual_host():
    with or_skip(VirtualHost) as made:
        yield made
