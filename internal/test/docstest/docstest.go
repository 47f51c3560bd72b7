// Package docstest finds the pages of the documentation, for the tests that check their examples and links.
package docstest

import (
	"io/fs"
	"path/filepath"
	"testing"
)

// Pages returns the paths of all pages in all folders, given the path of the repository. It fails if there are none.
func Pages(t *testing.T, repository string) (pages []string) {
	t.Helper()
	root := filepath.Join(repository, "website", "docs")
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if filepath.Ext(path) == ".md" {
			pages = append(pages, path)
		}
		return err
	})
	if err != nil || len(pages) == 0 {
		t.Fatalf("found %d pages: %v", len(pages), err)
	}
	return pages
}
