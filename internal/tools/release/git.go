package main

import (
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
	"time"
)

// currentCommit returns the hash and date of HEAD. It fails if there are uncommitted changes, because they would be
// missing from the release.
func currentCommit(ctx context.Context) (hash string, date time.Time, err error) {
	changes, err := execute(ctx, "", nil, "git", "status", "--porcelain")
	if err != nil {
		return "", date, err
	}
	if changes != "" {
		return "", date, errors.New("there are uncommitted changes, but a release is built from a commit. Commit or stash them first")
	}
	return lastCommit(ctx)
}

// lastCommit returns the hash and date of HEAD.
func lastCommit(ctx context.Context) (hash string, date time.Time, err error) {
	head, err := execute(ctx, "", nil, "git", "log", "-1", "--no-show-signature", "--format=%H %ct")
	if err != nil {
		return "", date, err
	}
	hash, timestamp, _ := strings.Cut(head, " ")
	seconds, err := strconv.ParseInt(timestamp, 10, 64)
	return hash, time.Unix(seconds, 0).UTC(), err
}

// export writes the files of a commit to dir. Unlike the working tree, an export has no ignored files that could end up
// embedded in the binary.
func export(ctx context.Context, commit, dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	archive := dir + ".tar"
	_, err := execute(ctx, "", nil, "git", "-c", "core.autocrlf=false", "archive", "-o", archive, commit)
	if err == nil {
		_, err = execute(ctx, dir, nil, "tar", "-xf", archive)
	}
	return err
}
