package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// buildQuickly writes what 'cube install' needs into a directory: this machine's binary, and beside it a deb package
// for each architecture. It builds the working tree once, and uses Go's cache as it is.
func buildQuickly(ctx context.Context, number, architectures, out string) error {
	r, err := newRelease(number, "linux/"+strings.Join(strings.Fields(architectures), " linux/"))
	if err != nil {
		return err
	}
	r.commit, r.date, err = lastCommit(ctx)
	if err != nil {
		return err
	}
	b := build{release: r}
	b.source, err = execute(ctx, "", nil, "go", "list", "-m", "-f", "{{.Dir}}")
	if err != nil {
		return err
	}
	b.out, err = filepath.Abs(out)
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "cube-package-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	b.nfpm, err = installNFPM(ctx, work)
	if err != nil {
		return err
	}
	host := platform{runtime.GOOS, runtime.GOARCH}
	program := filepath.Join(b.out, host.program())
	fmt.Println("==> Building", program)
	if err := b.compile(ctx, host, program); err != nil {
		return err
	}
	for _, p := range b.platforms {
		fmt.Println("==> Building", filepath.Join(b.out, b.fileName("cube", p, "deb")))
		binary := filepath.Join(work, p.arch)
		if p == host {
			err = copyFile(binary, program)
		} else {
			err = b.compile(ctx, p, binary)
		}
		if err != nil {
			return err
		}
		notices, err := b.notices(ctx, p)
		if err != nil {
			return err
		}
		if err := b.writePackages(ctx, p, binary, notices, "deb"); err != nil {
			return err
		}
	}
	return nil
}

func copyFile(to, from string) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, content, 0o755)
}
