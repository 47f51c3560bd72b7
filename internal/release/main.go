// Command release builds the files of a release from the current commit: packages, archives, a container image for
// servers, lists of parts and checksums. It builds everything twice and fails unless the results are identical. It
// doesn't tag, sign or publish anything. Run it with 'make release', and see website/docs/releasing.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"cube/internal/version"
)

func main() {
	number := flag.String("version", version.Number, "version `number` of the release")
	platforms := flag.String("platforms", supportedPlatforms, "`list` of platforms, separated by spaces")
	out := flag.String("out", "bin/release", "`directory` to create for the files")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *number, *platforms, *out); err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, number, platforms, out string) error {
	r, err := newRelease(number, platforms)
	if err != nil {
		return err
	}
	if _, err := os.Lstat(out); err == nil {
		return fmt.Errorf("%s already exists. Move or delete it first", out)
	}
	if r.commit, r.date, err = currentCommit(ctx); err != nil {
		return err
	}
	// The work directory is next to out, so that a rename can make all files appear at once.
	if out, err = filepath.Abs(out); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(out), 0o755); err != nil {
		return err
	}
	work, err := os.MkdirTemp(filepath.Dir(out), ".release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	if r.nfpm, err = installNFPM(ctx, work); err != nil {
		return err
	}
	files, err := r.buildTwice(ctx, work)
	if err != nil {
		return err
	}
	if err := os.Rename(files, out); err != nil {
		return err
	}
	fmt.Printf("==> Both builds are identical. Cube %s is in %s\n", r.version, out)
	return nil
}

// buildTwice returns the directory that holds the release's files. The two builds differ in their directory, time and
// time zone. The second one also has an empty build cache, or else it would just reuse the output of the first.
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
