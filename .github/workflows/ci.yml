# All work is in the project's own commands, so it runs the same way on any machine (docs/internals/testing.md).
name: CI

on:
  push:
    branches: ["**"]
    tags: ["v*"]
  schedule:
    - cron: "17 2 * * *"

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # The last release and its manual come from the history.
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/cache@v4
        with:
          path: ~/.cache/armazem-in-debian
          key: debian-12-${{ github.sha }}-${{ github.event_name }}
          restore-keys: debian-12-
      # No step is named with --absent, so a release is published only if every step has tested something.
      - if: github.event_name == 'push' && github.ref_type == 'branch'
        run: .ci/in-debian .ci/run
      - if: github.event_name == 'schedule' || github.ref_type == 'tag'
        run: .ci/in-debian ./test.sh all
      - name: Let the runner save the cache
        run: sudo chown -R "$USER" ~/.cache/armazem-in-debian

  release:
    if: github.ref_type == 'tag'
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: .ci/in-debian scripts/release.sh
      - name: Publish the image and the files
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          version=${GITHUB_REF_NAME#v}
          image=ghcr.io/${GITHUB_REPOSITORY,,}:$version
          files=build/release/$version
          docker load --input "$files/armazem-$version-image.tar.gz"
          docker tag "armazem:$version" "$image"
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker push "$image"
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --notes-file "$files/notes.md" "$files"/*
