name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test-long:
    name: ${{ matrix.parts }} ${{ matrix.shard }}
    runs-on: ubuntu-latest
    timeout-minutes: 350 # GitHub allows 360.
    strategy:
      fail-fast: false
      matrix:
        include:
          - { parts: searches, shard: 1/4 }
          - { parts: searches, shard: 2/4 }
          - { parts: searches, shard: 3/4 }
          - { parts: searches, shard: 4/4 }
          - { parts: scenarios, shard: 1/4 }
          - { parts: scenarios, shard: 2/4 }
          - { parts: scenarios, shard: 3/4 }
          - { parts: scenarios, shard: 4/4 }
          - { parts: properties fuzz }
          - { parts: race }
          - { parts: browser kernel ratios }
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # An upgrade test builds an earlier commit.
      - uses: ./.github/actions/setup
      - name: Run the parts
        env:
          PARTS: ${{ matrix.parts }}
          SHARD: ${{ matrix.shard }}
        run: sudo --preserve-env=CI,CHROMIUM,PARTS,SHARD env "PATH=$PATH" make test-long
      # Fuzzing and property tests save a failing input, which would end with the runner.
      - name: Print the inputs that failed
        if: failure()
        run: |
          git ls-files -z --others -- '*/testdata/fuzz/*' '*/testdata/rapid/*' | sudo xargs -0r tail -vn +1
