package project

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"cube/api/textfile"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/seal"
)

// maxCredentialFile is the size up to which a file is searched for a token or a recovery key. It leaves room for notes,
// also in UTF-16.
const maxCredentialFile = 4 << 10

// MarkCredentials keeps these files out of builds and uploaded directories, whatever they look like.
func (r *Root) MarkCredentials(paths []string) {
	for _, path := range paths {
		if path, err := RealPath(path); err == nil {
			r.credentials = append(r.credentials, path)
		}
	}
}

// isCredential reports whether a directory's entry is a token file, a recovery key or a variables file.
func (r *Root) isCredential(path string) bool {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	return slices.Contains(r.credentials, path) || looksLikeCredential(path, info)
}

func looksLikeCredential(path string, info fs.FileInfo) bool {
	if filepath.Ext(path) == ".vars" { // It may be for another namespace, so that this command doesn't name it.
		return true
	}
	if info.Size() > maxCredentialFile {
		return false
	}
	text, _ := os.ReadFile(path) // Copying the file reports the error.
	return HasCredential(textfile.Decode(string(text)))
}

// HasCredential reports whether text contains a Cube token or a recovery key.
func HasCredential(text string) bool {
	return identity.ContainsToken(text) || seal.ContainsRecoveryKey(text)
}
