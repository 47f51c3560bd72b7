package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// build creates the release artifacts from a single copy of the source.
type build struct {
	release
	source string   // absolute path of the module
	out    string   // absolute path of the output directory
	env    []string // additional environment variables for the compiler and nfpm
}

// run writes the files for all platforms, followed by SHA256SUMS.
func (b build) run(ctx context.Context) (checksums, error) {
	if err := os.MkdirAll(b.out, 0o755); err != nil {
		return nil, err
	}
	binaries, err := os.MkdirTemp(filepath.Dir(b.out), "binaries-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(binaries)
	for _, p := range b.platforms {
		binary := filepath.Join(binaries, p.os+"-"+p.arch)
		fmt.Printf("    %s: compiling\n", p)
		if err := b.compile(ctx, p, binary); err != nil {
			return nil, err
		}
		fmt.Printf("    %s: packing\n", p)
		if err := b.pack(ctx, p, binary); err != nil {
			return nil, fmt.Errorf("%s: %w", p, err)
		}
	}
	sums, err := checksumsOf(b.out)
	if err != nil {
		return nil, err
	}
	return sums, b.write("SHA256SUMS", []byte(sums.String()))
}

// compile uses the same flags as 'make build', so that the released binary matches the one that was tested.
func (b build) compile(ctx context.Context, p platform, binary string) error {
	ldflags := fmt.Sprintf("-s -w -X %[1]s.Number=%[2]s -X %[1]s.commit=%[3]s -X %[1]s.date=%[4]s",
		"cube/internal/lib/version", b.version, b.commit, b.date.Format(time.RFC3339))
	env := append([]string{"CGO_ENABLED=0", "GOOS=" + p.os, "GOARCH=" + p.arch}, b.env...)
	_, err := execute(ctx, b.source, env, "go", "build", "-trimpath", "-buildvcs=false",
		"-ldflags", ldflags, "-o", binary, ".")
	return err
}

func (b build) pack(ctx context.Context, p platform, binary string) error {
	program, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	notices, err := b.notices(ctx, p)
	if err != nil {
		return err
	}
	if err := b.writeArchive(p, program, notices); err != nil {
		return err
	}
	if err := b.writePartsList(p, program); err != nil {
		return err
	}
	if p.os != "linux" {
		return nil
	}
	restic, err := b.compileRestic(ctx, p, binary+"-restic")
	if err != nil {
		return err
	}
	if err := b.writeServerImage(p, program, notices, restic); err != nil {
		return err
	}
	return b.writePackages(ctx, p, binary, notices, "deb", "rpm", "apk")
}

func (b build) write(name string, content []byte) error {
	return os.WriteFile(filepath.Join(b.out, name), content, 0o644)
}
