# Runs each stage of .ci/run on a runner of its own, and publishes the release of a tag. CONTRIBUTING.md describes both.
name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  schedule:
    - cron: "17 2 * * 1-6" # full
    - cron: "17 2 * * 0" # long
  workflow_dispatch:
    inputs:
      level:
        type: choice
        options: [gate, full, long]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event.pull_request.number || github.run_id }}
  cancel-in-progress: true

jobs:
  plan:
    runs-on: ubuntu-24.04
    env:
      LEVEL: ${{ inputs.level || (github.event.schedule == '17 2 * * 0' && 'long') || ((github.event.schedule || github.ref_type == 'tag') && 'full') || 'gate' }}
    outputs:
      level: ${{ steps.list.outputs.level }}
      stages: ${{ steps.list.outputs.stages }}
    steps:
      - uses: actions/checkout@v6
      - id: list
        run: |
          echo "level=$LEVEL" >>"$GITHUB_OUTPUT"
          echo "stages=$(.ci/run "$LEVEL" --list | jq --raw-input . | jq --slurp --compact-output .)" >>"$GITHUB_OUTPUT"

  stage:
    needs: plan
    name: ${{ needs.plan.outputs.level }} ${{ matrix.stage }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.plan.outputs.stages) }}
    container:
      image: node:26-bookworm # Debian 12 with git and a C compiler
      options: --privileged --init --cgroupns=host # the tests make network namespaces and containers
    env:
      LEVEL: ${{ needs.plan.outputs.level }}
      STAGE: ${{ matrix.stage }}
      MAVEN: 3.10.3
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # earlier releases are built from the history
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - uses: mamba-org/setup-micromamba@v2
      - if: env.LEVEL == 'long'
        uses: dtolnay/rust-toolchain@stable
        with:
          components: clippy
      - run: |
          git config --global --add safe.directory "$PWD"
          micromamba create --quiet --yes --prefix /opt/python --override-channels --channel conda-forge pip "python=$(cat .python-version)"
          curl -fsSL "https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/$MAVEN/apache-maven-$MAVEN-bin.tar.gz" | tar -xz -C /opt
          printf '%s\n' /opt/python/bin "/opt/apache-maven-$MAVEN/bin" >>"$GITHUB_PATH"
      - run: .ci/run "$LEVEL" "$STAGE"

  vulnerabilities:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' || github.ref_type == 'tag'
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make vulnerabilities

  release:
    if: github.event_name == 'push' && github.ref_type == 'tag'
    needs: [stage, vulnerabilities]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: The tag agrees with the file VERSION
        run: test "v$(scripts/version)" = "$GITHUB_REF_NAME"
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - run: make dist
      - env:
          GH_TOKEN: ${{ github.token }}
        run: |
          flags=(--verify-tag --notes "In a clone of this tag, make dist gives the same files. The Java libraries need the same JDK for that: $(java --version | sed -n 2p).")
          [[ $GITHUB_REF_NAME != *-* ]] || flags+=(--prerelease)
          gh release create "$GITHUB_REF_NAME" "${flags[@]}" dist/*
