package project

import (
	"context"
	"path"
	"path/filepath"
	"strings"

	"cube/internal/lib/ociarchive"
)

// PackArtifact turns a file or directory into an image, which the caller must close. It calls leftOut for each entry
// that must not reach the nodes: what the project may not read, and env files.
func (r *Root) PackArtifact(ctx context.Context, source string, leftOut func(string)) (*ociarchive.Archive, error) {
	source, err := r.Resolve(source)
	if err != nil {
		return nil, err
	}
	return ociarchive.PackArtifact(ctx, source, func(name string) bool {
		omit := isEnvFile(path.Base(name)) || r.hides(filepath.Join(source, name))
		if omit {
			leftOut(name)
		}
		return omit
	})
}

func isEnvFile(base string) bool { return base == dotEnv || strings.HasPrefix(base, dotEnv+".") }
