package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// nfpmCommand is not in go.mod, so that its dependencies can't affect the module versions that Cube is built with.
const nfpmCommand = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1"

// installNFPM builds nfpm into dir and returns its path. A copy on PATH isn't used, because another version would
// produce different bytes.
func installNFPM(ctx context.Context, dir string) (string, error) {
	fmt.Println("==> Building", nfpmCommand)
	_, err := execute(ctx, dir, []string{"GOBIN=" + dir, "CGO_ENABLED=0"}, "go", "install", "-trimpath", nfpmCommand)
	return filepath.Join(dir, "nfpm"), err
}

// writePackages writes the packages that package/nfpm.yaml defines, in the given formats.
func (b build) writePackages(ctx context.Context, p platform, binary string, notices []byte, formats ...string) error {
	noticesPath := binary + "-" + noticesFile
	if err := os.WriteFile(noticesPath, notices, 0o644); err != nil {
		return err
	}
	for _, format := range formats {
		env := append([]string{"ARCH=" + p.arch, "VERSION=" + b.packageVersion(format), "BINARY=" + binary,
			"NOTICES=" + noticesPath, fmt.Sprint("SOURCE_DATE_EPOCH=", b.date.Unix())}, b.env...)
		packageDir := filepath.Join(b.source, "internal", "tools", "release", "package")
		_, err := execute(ctx, packageDir, env, b.nfpm, "package",
			"--packager", format, "--target", filepath.Join(b.out, b.fileName("cube", p, format)))
		if err != nil {
			return err
		}
	}
	return nil
}

// packageVersion adds the commit's date to the version of a development build. All of these have the same number, and
// a package manager must see a later one as an upgrade.
func (r release) packageVersion(format string) string {
	suffix := "-dev."
	if format == "apk" { // apk only accepts a fixed set of suffixes.
		suffix = "-pre"
	}
	return strings.Replace(r.version, "-dev", suffix+r.date.Format("20060102150405"), 1)
}
