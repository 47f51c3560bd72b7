// Package seed has the format of a volume's seed. A seed is an image with two layers: its Listing, and a tar archive
// with the content of its files under their paths. Secret files are listed, but are not in the archive.
package seed

import (
	"bytes"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"

	"cube/api"
)

// Limits of a seed. Each version has a copy in the image store, so anything larger is imported once instead.
const (
	MaxBytes        = 512 << 20
	MaxEntries      = 100_000
	MaxListingBytes = 32 << 20

	maxPath = 1024
)

// Kind is the type of an Entry. The zero value means that there is none.
type Kind string

// The kinds of entries.
const (
	File Kind = "file"
	Dir  Kind = "dir"
	Link Kind = "link"
)

// Entry is a file, a directory or a symbolic link.
type Entry struct {
	Kind Kind
	// Content is a file's checksum, or a link's target. In a listing above MaxBytes, large files have none.
	Content  string `json:",omitempty"`
	Salt     string `json:",omitempty"` // only for secret files; see Sum
	Size     int64  `json:",omitempty"`
	Mode     fs.FileMode
	UID, GID int   `json:",omitempty"`
	Modified int64 `json:",omitempty"` // in Unix nanoseconds

	Origin  string `json:",omitempty"` // see Listing; that of the first seed with this entry
	Tracked bool   `json:",omitempty"` // by Git
}

// UnixMode returns Mode as chmod takes it.
func (e Entry) UnixMode() uint32 {
	mode := uint32(e.Mode.Perm())
	if e.Mode&fs.ModeSetgid != 0 {
		mode |= 0o2000
	}
	if e.Mode&fs.ModeSticky != 0 {
		mode |= 0o1000
	}
	return mode
}

// Sum returns the checksum of a file. With a salt, it is a password hash, so that a listing doesn't give away the
// passwords in a secret file.
func Sum(content io.Reader, salt string) (string, error) {
	const rounds = 100_000 // about 20 ms, and a seed may have hundreds of such files
	h := sha256.New()
	_, err := io.Copy(h, content)
	sum := h.Sum(nil)
	if err == nil && salt != "" {
		sum, err = pbkdf2.Key(sha256.New, string(sum), []byte(salt), rounds, sha256.Size)
	}
	return hex.EncodeToString(sum), err
}

// Listing describes the files of a seed. The zero value has none.
type Listing struct {
	Origin  string `json:",omitempty"` // identifies the checkout that it was read from
	File    string `json:",omitempty"` // see api.Seed
	Entries Entries
}

// Entries holds a listing's entries by relative path. "." is the volume's directory.
type Entries map[string]Entry

// UnmarshalJSON stops after MaxEntries. A listing of the largest size could have millions, which would fill the memory.
func (m *Entries) UnmarshalJSON(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	if start, err := d.Token(); err != nil || start != json.Delim('{') {
		return err // Parse refuses a listing without entries.
	}
	*m = Entries{}
	for n := 0; d.More(); n++ {
		if n == MaxEntries {
			return errors.New("too many entries")
		}
		key, err := d.Token()
		if err != nil {
			return err
		}
		var e Entry
		if err := d.Decode(&e); err != nil {
			return err
		}
		name, _ := key.(string) // All keys are strings.
		(*m)[name] = e
	}
	return nil
}

// Parse decodes and validates a listing. Without any data, it returns the zero value.
func Parse(data []byte) (l Listing, err error) {
	if len(data) == 0 {
		return l, nil
	}
	if json.Unmarshal(data, &l) != nil || l.Entries["."].Kind != Dir {
		return l, errors.New("the list of the seed's files is invalid")
	}
	secrets := 0
	for name, e := range l.Entries {
		if e.Salt != "" {
			secrets++
		}
		inTree := ValidName(name) && l.Entries[path.Dir(name)].Kind == Dir
		if !inTree || !e.wellFormed() {
			return l, fmt.Errorf("the seed's entry %.80q is invalid", name)
		}
	}
	if secrets > api.MaxSecretFiles {
		return l, errors.New("the seed has too many secret files")
	}
	return l, nil
}

func (e Entry) wellFormed() bool {
	return e.Size >= 0 && slices.Contains([]Kind{File, Dir, Link}, e.Kind) && e.Mode == KeptMode(e.Kind, e.Mode)
}

// ValidName reports whether a seed can have an entry with this path.
func ValidName(name string) bool {
	return fs.ValidPath(name) && len(name) <= maxPath
}

// KeptMode returns the bits of a mode that a seed keeps. A setuid program would be open to the users of the node.
func KeptMode(kind Kind, mode fs.FileMode) fs.FileMode {
	switch kind {
	case Dir:
		return mode & (fs.ModePerm | fs.ModeSetgid | fs.ModeSticky)
	case File:
		return mode.Perm()
	}
	return 0
}

// Names returns the paths in order. Apart from ".", a directory comes before what is in it.
func (l Listing) Names() []string { return slices.Sorted(maps.Keys(l.Entries)) }

// Size returns the bytes of all files, or more than MaxBytes if they don't fit into a seed.
func (l Listing) Size() (size int64) {
	for _, e := range l.Entries {
		size += min(e.Size, MaxBytes+1)
	}
	return size
}

// OfNames returns a listing of files about which nothing else is known.
func OfNames(files []string) Listing {
	l := Listing{Entries: map[string]Entry{}}
	for _, name := range files {
		kind := File
		for l.Entries[name].Kind == "" { // Add the file, and then its missing parents.
			l.Entries[name] = Entry{Kind: kind}
			kind = Dir
			name = path.Dir(name)
		}
	}
	return l
}
