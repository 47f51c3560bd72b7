package project

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"cube/api"
	"cube/internal/lib/ociarchive"
	"cube/internal/lib/seed"
)

// Seed is a volume's seed as this computer has it.
type Seed struct {
	seed.Listing
	Dir     string           // where the listing's paths start; "" if the source is missing
	Secrets []api.SecretFile // under their relative paths
	size    int64
}

// maxCompared applies to a source that is too large to copy. Its files only get a checksum up to this size.
const maxCompared = 1 << 20

// CheckSize returns a *TooLarge if the seed can only be listed.
func (s *Seed) CheckSize() error {
	if s.size > seed.MaxBytes {
		return &TooLarge{api.FormatBytes(seed.MaxBytes)}
	}
	return nil
}

// ReadSeed lists a directory or a file, which may be missing. The checksums can be compared with those in base. The
// error is a *Refusal or a *TooLarge, or comes from the file system.
func (r *Root) ReadSeed(ctx context.Context, source string, base seed.Listing) (*Seed, error) {
	// If the source is a directory, it replaces this entry. Otherwise, every user may write to the volume, as with any
	// other new volume.
	s := &Seed{Listing: seed.Listing{Entries: map[string]seed.Entry{".": {Kind: seed.Dir, Mode: 0o777}}}}
	source, err := r.Resolve(source)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	} else if err != nil {
		return nil, err
	}
	s.Dir = source
	s.Origin = r.origin(source)
	found := map[string]fs.FileInfo{}
	err = r.walk(ctx, source, nil, func(_, name string, info fs.FileInfo) error {
		if name == "." && !info.IsDir() {
			s.Dir, s.File = filepath.Split(source)
			name = s.File
		}
		found[name] = info
		s.size += info.Size()
		if len(found) > seed.MaxEntries {
			return &TooLarge{fmt.Sprint(seed.MaxEntries, " files")}
		}
		if !seed.ValidName(name) {
			return fmt.Errorf("the name %.80q is too long or not UTF-8", name)
		}
		return nil
	})
	secrets := secretFiles{marked: r.secret}
	for name, info := range found {
		err = cmp.Or(err, ctx.Err())
		if err == nil {
			s.Entries[name], err = s.readEntry(name, info, &secrets, base.Entries[name].Salt)
		}
	}
	s.Secrets = secrets.files
	return s, err
}

// origin returns an ID for this checkout of the source. A new clone at the same path gets another ID, because Git
// writes .git/description only when it creates a repository.
func (r *Root) origin(source string) string {
	host, _ := os.Hostname() // If this fails, the path and the time are usually enough.
	var cloned int64
	if info, err := os.Stat(filepath.Join(r.dir, ".git", "description")); err == nil {
		cloned = info.ModTime().UnixNano()
	}
	return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Appendln(nil, host, source, cloned)))
}

func (s *Seed) readEntry(name string, info fs.FileInfo, secrets *secretFiles, salt string) (seed.Entry, error) {
	file := filepath.Join(s.Dir, name)
	mode, uid, gid := permissions(info)
	e := seed.Entry{Kind: seed.File, UID: uid, GID: gid, Modified: info.ModTime().UnixNano(), Origin: s.Origin}
	switch {
	case info.IsDir():
		e.Kind = seed.Dir
		e.Mode = seed.KeptMode(seed.Dir, mode)
		return e, nil
	case info.Mode()&fs.ModeSymlink != 0:
		target, err := os.Readlink(file)
		e.Kind = seed.Link
		e.Content = filepath.ToSlash(target)
		return e, err
	}
	e.Mode = seed.KeptMode(seed.File, mode)
	e.Size = info.Size()
	if s.size > seed.MaxBytes && e.Size > maxCompared {
		return e, nil
	}
	secret, err := secrets.addIfSecret(file, name, info)
	if err != nil {
		return e, err
	}
	if secret != nil {
		content, _ := secret.Content() // It was just encoded.
		e.Salt = cmp.Or(salt, rand.Text())
		e.Content, err = seed.Sum(bytes.NewReader(content), e.Salt)
		return e, err
	}
	f, err := os.Open(file)
	if err != nil {
		return e, err
	}
	defer f.Close()
	e.Content, err = seed.Sum(f, "")
	return e, err
}

// Pack turns the seed into an image, which the caller must close.
func (s *Seed) Pack(ctx context.Context, use api.SeedUse) (*ociarchive.Archive, error) {
	listing, err := json.Marshal(s.Listing)
	if err == nil {
		_, err = seed.Parse(listing)
	}
	if err != nil {
		return nil, err
	}
	if len(listing) > seed.MaxListingBytes {
		return nil, &TooLarge{api.FormatBytes(seed.MaxListingBytes) + " of file names"}
	}
	content := s
	if use == api.SeedListed {
		content = &Seed{}
	}
	return ociarchive.Pack(ctx, func(w io.Writer) error {
		_, err := w.Write(listing)
		return err
	}, content.writeContent)
}

func (s *Seed) writeContent(w io.Writer) error {
	archive := tar.NewWriter(w)
	for _, name := range s.Names() {
		e := s.Entries[name]
		secret := e.Salt != ""
		if e.Kind != seed.File || secret {
			continue
		}
		file := filepath.Join(s.Dir, name)
		sum := sha256.New()
		h := &tar.Header{Typeflag: tar.TypeReg, Name: name, Size: e.Size}
		if err := ociarchive.WriteFile(archive, h, file, sum); err != nil {
			return err
		}
		if hex.EncodeToString(sum.Sum(nil)) != e.Content {
			return fmt.Errorf("%s changed while it was read: try again", file)
		}
	}
	return archive.Close()
}
