name: Set up the runner
description: Provides what .ci/run and 'make test-long' can't install by themselves.

runs:
  using: composite
  steps:
    - uses: actions/setup-go@v7
      with:
        go-version: "1.27"
        cache: false # The tests run as other users, with caches of their own.
    - uses: actions/setup-node@v7
      with:
        node-version: 26
    # It installs rclone, Compose and PostgreSQL.
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
    - name: Prepare Ubuntu
      shell: bash
      run: |
        # The tests' images and caches need the space.
        sudo rm -rf /usr/local/lib/android /usr/share/dotnet /usr/local/.ghcup
        # debootstrap checks Debian's packages with these keys.
        sudo apt-get update -qq
        sudo apt-get install -y -qq debian-archive-keyring
        # Ubuntu's chromium package only installs a snap, so use the runner's Chrome.
        echo "CHROMIUM=$(command -v google-chrome)" >>"$GITHUB_ENV"
