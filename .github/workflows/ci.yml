# A push or a pull request gets .ci/run. Every night, and by hand, `./dev test all` runs in shards.
# An ARM machine always runs the demo and `./dev test`, and with the shards it tests its archive.
# The job "unprivileged" runs those two commands in containers with Docker's default restrictions.
name: CI

on:
  push:
    branches: ['**']
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: ${{ matrix.shard == 'arm' && 'arm' || matrix.shard && format('all, shard {0}', matrix.shard) || 'change' }}
    strategy:
      fail-fast: false
      matrix:
        # 0 stands for .ci/run.
        shard: >-
          ${{ fromJSON((github.event_name == 'push' || github.event_name == 'pull_request')
          && '[0, "arm"]' || '[1, 2, 3, 4, 5, 6, "arm"]') }}
    runs-on: ${{ matrix.shard == 'arm' && 'ubuntu-24.04-arm' || 'ubuntu-24.04' }}
    timeout-minutes: 45 # This only ends what hangs.
    container:
      image: debian:12
      # The tests make namespaces, mounts, loop devices and control groups. They need a /tmp that
      # is no overlay, and a first process that reaps orphans.
      options: --privileged --init --cgroupns=host --volume /dev:/dev --volume /tmp
    env:
      CMAKE_C_COMPILER_LAUNCHER: ccache
      CCACHE_MAXSIZE: 500M
    steps:
      - name: Install what the checkout and the caches need
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends bzip2 ca-certificates ccache git zstd
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The base of the change and the released commits are needed.
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
      - name: Install GCC, CMake and Node.js
        run: .ci/toolchain /usr/local
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/cairn
          key: debian12-${{ runner.arch }}-${{ matrix.shard }}-${{ github.sha }}
          restore-keys: |
            debian12-${{ runner.arch }}-${{ matrix.shard }}-
            debian12-${{ runner.arch }}-
      - name: Test the change
        if: ${{ !matrix.shard }}
        env:
          # A new or rewritten branch has no base, and is compared with .ci/passed.
          CAIRN_CI_BASE: >-
            ${{ github.event.pull_request.base.sha
            || !github.event.created && !github.event.forced && github.event.before || '' }}
        run: .ci/run
      - name: Test one shard of everything
        if: ${{ matrix.shard && matrix.shard != 'arm' }}
        run: ./dev test all --shard ${{ matrix.shard }}/6
      - name: Run the demo and the tests on ARM
        if: ${{ matrix.shard == 'arm' }}
        run: ./dev demo && ./dev test
      - name: Make and test the archive for ARM
        if: ${{ matrix.shard == 'arm' && github.event_name != 'push' && github.event_name != 'pull_request' }}
        run: ctest --test-dir build --output-on-failure --no-tests=error -R '^mpi[.]core_alone$'
      - uses: actions/upload-artifact@v4
        if: ${{ always() }}
        with:
          name: results-${{ matrix.shard }}
          path: build/results
          retention-days: 30
          overwrite: true

  unprivileged:
    name: unprivileged, ${{ matrix.image }}, ${{ matrix.user }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { image: 'debian:12', user: root }
          - { image: 'debian:13', user: reader }
    runs-on: ubuntu-24.04
    timeout-minutes: 30 # This only ends what hangs.
    # The first process of this container reaps nothing, and /dev/shm has 64 MB.
    container:
      image: ${{ matrix.image }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Install what micromamba needs
        run: apt-get update -qq && apt-get install -y -qq --no-install-recommends bzip2 ca-certificates
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
      - name: Install GCC, CMake and Node.js
        run: .ci/toolchain /usr/local
      - name: Add an ordinary user, and the packages that only root can install
        if: ${{ matrix.user != 'root' }}
        run: |
          useradd --create-home reader
          chown -R reader .
          .ci/install build test
      # Without the variable CI, a test may skip what the container forbids.
      - name: Run the demo and the tests
        run: runuser -u ${{ matrix.user }} -- env -u CI sh -c './dev demo && ./dev test'
      - uses: actions/upload-artifact@v4
        if: ${{ always() }}
        with:
          name: results-unprivileged-${{ matrix.user }}
          path: build/results
          retention-days: 30
          overwrite: true
