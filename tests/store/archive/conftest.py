"""A test that takes `archive` runs on a directory and on MinIO."""

import contextlib

import pytest

from support.archives import Archive, DirectoryArchive, S3Archive
from support.minio import MISSING, Minio


@pytest.fixture(scope="session")
def minio(tmp_path_factory):
    if MISSING:
        pytest.skip(MISSING)
    with contextlib.closing(Minio(tmp_path_factory.mktemp("minio"))) as running:
        yield running


@pytest.fixture
def directory(start_server, tmp_path):
    return DirectoryArchive(start_server, tmp_path)


@pytest.fixture
def s3(minio, start_server, tmp_path):
    return S3Archive(minio, start_server, tmp_path)


@pytest.fixture
def archive_at(fake_server, start_server, tmp_path):
    def make(answers):
        return Archive(f"s3://bucket/x?endpoint=http://127.0.0.1:{fake_server(answers).port}", start_server, tmp_path)

    return make


@pytest.fixture(params=["directory", "s3"])
def archive(request):
    return request.getfixturevalue(request.param)
