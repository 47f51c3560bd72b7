package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// buildTwice builds the release twice and returns the directory containing the artifacts. The two builds differ in
// their directory, time and time zone. The second build also starts with an empty build cache, so that it can't reuse
// the first build's output.
func (r release) buildTwice(ctx context.Context, work string) (string, error) {
	var sums [2]checksums
	var files string
	for i, env := range [][]string{{"TZ=UTC"}, {"TZ=Asia/Tokyo", "GOCACHE=" + filepath.Join(work, "cache")}} {
		fmt.Printf("==> Build %d of 2: Cube %s from commit %.12s\n", i+1, r.version, r.commit)
		dir := filepath.Join(work, fmt.Sprint("build", i+1))
		files = filepath.Join(dir, "files")
		b := build{release: r, source: filepath.Join(dir, "source"), out: files, env: append(env, pinnedGoEnv()...)}
		err := export(ctx, r.commit, b.source)
		if err == nil {
			sums[i], err = b.run(ctx)
		}
		if err != nil {
			return "", errors.Join(ctx.Err(), err)
		}
	}
	return files, sums[0].compare(sums[1])
}

// pinnedGoEnv overrides Go settings that affect the build output and may differ between machines. Empty values would
// fall back to the settings from 'go env -w'.
func pinnedGoEnv() []string {
	return []string{"GOFLAGS=-mod=readonly", "GOWORK=off", "GOAMD64=v1", "GOARM64=v8.0", "GOFIPS140=off",
		"GOEXPERIMENT=,"}
}

// compare returns an error that lists the files that differ or exist in only one of the builds.
func (c checksums) compare(other checksums) error {
	all := maps.Clone(c)
	maps.Copy(all, other)
	different := slices.DeleteFunc(slices.Sorted(maps.Keys(all)),
		func(name string) bool { return c[name] == other[name] })
	if len(different) > 0 {
		return fmt.Errorf("the release is not reproducible. These files differ between the two builds: %s",
			strings.Join(different, ", "))
	}
	return nil
}
