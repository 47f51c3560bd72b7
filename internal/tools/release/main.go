// Command release builds the release artifacts from the current commit: packages, archives, a container image for
// servers, SBOMs and checksums. It builds everything twice and fails unless the results are identical. It
// doesn't tag, sign or publish anything. Run it with 'make release', and see website/docs/internals/releasing.md.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"cube/internal/lib/version"
)

func main() {
	number := flag.String("version", version.Number, "version `number` of the release")
	platforms := flag.String("platforms", supportedPlatforms, "`list` of platforms, separated by spaces")
	out := flag.String("out", "bin/release", "output `directory`, which must not exist")
	quick := flag.String("quick", "",
		"only build this machine's binary and the deb packages for these `architectures`, from the working tree")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var err error
	if *quick != "" {
		err = buildQuickly(ctx, *number, *quick, *out)
	} else {
		err = run(ctx, *number, *platforms, *out)
	}
	if err != nil {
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
	r.commit, r.date, err = currentCommit(ctx)
	if err != nil {
		return err
	}
	// Create the work directory next to the output directory, so that the files can be moved into place with one atomic
	// rename.
	out, err = filepath.Abs(out)
	if err != nil {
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
	r.nfpm, err = installNFPM(ctx, work)
	if err != nil {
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
