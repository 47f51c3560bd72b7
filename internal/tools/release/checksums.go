package main

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// checksums maps file names to their SHA-256 digests.
type checksums map[string][sha256.Size]byte

func checksumsOf(dir string) (checksums, error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	sums := checksums{}
	for _, f := range files {
		content, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil {
			return nil, err
		}
		sums[f.Name()] = sha256.Sum256(content)
	}
	return sums, nil
}

// String returns the checksums in the format expected by 'sha256sum --check'.
func (c checksums) String() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(c)) {
		fmt.Fprintf(&b, "%x  %s\n", c[name], name)
	}
	return b.String()
}
