package api

import (
	"encoding/base64"
	"fmt"
	"strings"
)

// Limits for the secret files of a task, which are part of the job.
const (
	MaxSecretFiles     = 256
	MaxSecretFileBytes = 256 << 10 // in total
)

// SecretFile is an env file or a private key in a mounted artifact or a seed. It travels like a sensitive value,
// because the image store isn't encrypted.
type SecretFile struct {
	Name  string // artifact/NAME or seed/VOLUME, followed by the path within that
	Data  string // in base64
	Mode  string `json:",omitempty"` // for artifacts; see Template
	Owner string `json:",omitempty"` // for artifacts; see Template
}

// SecretPrefix returns how the names of the artifact's secret files begin.
func (a Artifact) SecretPrefix() string { return "artifact/" + a.Name }

// SecretPrefix returns how the names of the seed's secret files begin.
func (r *VolumeRequest) SecretPrefix() string { return "seed/" + r.AsDeclared() }

// PathIn returns the file's relative path, if it belongs to the artifact or seed with the given prefix. The path is ""
// if the file is the artifact itself.
func (f SecretFile) PathIn(prefix string) (string, bool) {
	if f.Name == prefix {
		return "", true
	}
	return strings.CutPrefix(f.Name, prefix+"/")
}

// Content returns the content of a decrypted file.
func (f SecretFile) Content() ([]byte, error) { return base64.StdEncoding.DecodeString(f.Data) }

// CheckSecretFiles validates the task's secret files, which must not be encrypted yet.
func (t *Task) CheckSecretFiles() error {
	size := 0
	for _, f := range t.SecretFiles {
		content, err := f.Content()
		if err != nil || !isSubpath(f.Name) || t.checkPermissions(Template{Mode: f.Mode, Owner: f.Owner}) != nil {
			return fmt.Errorf("the secret file %.80q is invalid", f.Name)
		}
		size += len(content)
	}
	if len(t.SecretFiles) > MaxSecretFiles || size > MaxSecretFileBytes {
		return fmt.Errorf("the task mounts %d env files and private keys with %s, but the limit is %d with %s",
			len(t.SecretFiles), FormatBytes(int64(size)), MaxSecretFiles, FormatBytes(MaxSecretFileBytes))
	}
	return nil
}
