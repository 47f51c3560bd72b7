name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/setup
      - run: sudo --preserve-env=CI,CHROMIUM env "PATH=$PATH" .ci/run

  # This job is not part of .ci/run, because it needs the Internet.
  govulncheck:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
      - name: Fail if Cube calls vulnerable code
        env:
          # These advisories are about the Docker daemon, which Cube doesn't link. See SECURITY.md.
          ACCEPTED: GO-2026-4883 GO-2026-4887 GO-2026-5617 GO-2026-5668 GO-2026-5746
        run: |
          go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 -format json ./... >report.json
          jq -ers --arg accepted "$ACCEPTED" '
            ([.[].finding | select(.trace[0].function) | .osv] | unique) - ($accepted | split(" "))
            | ("https://pkg.go.dev/vuln/" + .[]), length == 0' report.json
