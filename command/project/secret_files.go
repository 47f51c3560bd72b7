package project

import (
	"encoding/base64"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"cube/api"
	"cube/api/textfile"
)

// privateKey matches the start of a key, also within JSON or YAML, but not source code that only mentions one.
var privateKey = regexp.MustCompile(
	`PRIVATE KEY( BLOCK)?-----(\s|\\[nr])+([A-Za-z0-9+/]{40}|Proc-Type:|Version:|Comment:)`)

// maxKeyFile is the size up to which a file is searched for a key. It allows for a chain of certificates.
const maxKeyFile = 64 << 10

// MarkSecret makes mounts and seeds encrypt these files too, whatever they look like.
func (r *Root) MarkSecret(paths []string) {
	for _, path := range paths {
		if path, err := RealPath(path); err == nil {
			r.secret = append(r.secret, path)
		}
	}
}

// secretFiles collects the files that must stay out of the image store. Their names are relative.
type secretFiles struct {
	marked []string // see Root.MarkSecret
	files  []api.SecretFile
	size   int64
}

// addIfSecret adds a regular file if it is an env file or has a key or token. It returns nil for other files.
func (s *secretFiles) addIfSecret(file, name string, info fs.FileInfo) (*api.SecretFile, error) {
	secret, err := isSecret(file, info.Size())
	if !secret && !slices.Contains(s.marked, file) {
		return nil, err
	}
	s.size += info.Size()
	if s.size > api.MaxSecretFileBytes || len(s.files) == api.MaxSecretFiles {
		return nil, &TooLarge{fmt.Sprintf("%d env files and private keys, or %s of them", api.MaxSecretFiles,
			api.FormatBytes(api.MaxSecretFileBytes))}
	}
	content, err := os.ReadFile(file)
	s.files = append(s.files, api.SecretFile{Name: name, Data: base64.StdEncoding.EncodeToString(content)})
	return &s.files[len(s.files)-1], err
}

func isSecret(file string, size int64) (bool, error) {
	base, extension := filepath.Base(file), filepath.Ext(file)
	example := slices.Contains([]string{".example", ".sample", ".dist", ".template"}, extension)
	switch {
	case strings.HasPrefix(base, ".env.") && !example, base == "acme.json",
		slices.Contains([]string{".env", ".p12", ".pfx", ".jks", ".keystore", ".vars"}, extension):
		return true, nil
	case size > maxKeyFile:
		return false, nil
	}
	content, err := os.ReadFile(file)
	content = textfile.Decode(content)
	return extension == ".key" || privateKey.Match(content) || HasCredential(string(content)), err
}

// TooLarge is the error for a directory that exceeds a limit.
type TooLarge struct{ limit string }

func (e *TooLarge) Error() string { return "it has more than " + e.limit }
