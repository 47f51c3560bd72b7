package main

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
)

// resticModule is not in go.mod, for the same reason as nfpmCommand.
const resticModule = "github.com/restic/restic@v0.20.0"

// compileRestic returns the files that the server image needs to check and prune volume backups.
func (b build) compileRestic(ctx context.Context, p platform, binary string) ([]entry, error) {
	// 'go install' can't write another platform's binary to a chosen path.
	out, err := execute(ctx, os.TempDir(), b.env, "go", "mod", "download", "-json", resticModule)
	if err != nil {
		return nil, err
	}
	var module struct{ Dir string }
	if err := json.Unmarshal([]byte(out), &module); err != nil {
		return nil, err
	}
	env := append([]string{"CGO_ENABLED=0", "GOOS=" + p.os, "GOARCH=" + p.arch}, b.env...)
	_, err = execute(ctx, module.Dir, env, "go", "build", "-trimpath", "-buildvcs=false", "-ldflags", "-s -w",
		"-o", binary, "./cmd/restic")
	if err != nil {
		return nil, err
	}
	program, err := os.ReadFile(binary)
	if err != nil {
		return nil, err
	}
	notices, err := b.goNotices(ctx, p, module.Dir, "./cmd/restic")
	if err != nil {
		return nil, err
	}
	license, err := os.ReadFile(filepath.Join(module.Dir, "LICENSE"))
	return []entry{{name: "usr/bin/restic", mode: 0o755, content: program}, {name: "usr/share/restic/", mode: 0o755},
		{name: "usr/share/restic/" + noticesFile, mode: 0o644, content: notices},
		{name: "usr/share/restic/LICENSE", mode: 0o644, content: license}}, err
}
