package volumestore

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/internal/lib/seed"
)

// seedAttribute is the extended attribute of a volume's directory that holds its seedRecord. It adds no file to the
// volume, but it moves with the volume.
const seedAttribute = "user.cube.seed"

// seedRecord says which seed a volume has got. A task can change it, but only harms its own volume.
type seedRecord struct {
	Digest    string
	Submitted time.Time // when the latest version with that seed was submitted
	Sum       string    // see scan
	Size      int64     // of all its files
	// MountPoints has the paths at which the engine may have put an empty file, to mount something on it.
	MountPoints []string `json:",omitempty"`
}

// readSeedRecord returns the zero value if there is no record, or if the agent may not read the directory.
func readSeedRecord(dir string) (r seedRecord) {
	root, _ := readRoot(dir)
	if err := json.Unmarshal(root.Xattrs[seedAttribute], &r); err != nil || api.CheckDigest(r.Digest) != nil {
		return seedRecord{}
	}
	return r
}

func (r seedRecord) encode() []byte {
	text, _ := json.Marshal(r) // never fails
	return text
}

// outdates reports whether the volume has the seed of a later version. An old instance that starts during a deployment
// must not bring back its files. A time in the future comes from a clock that was wrong.
func (r seedRecord) outdates(j *api.Job) bool {
	return r.Submitted.After(j.SubmittedAt) && time.Until(r.Submitted) < time.Minute
}

// untouched reports whether a volume surely has nothing but its seed, if any, and returns the names of those files.
func (r seedRecord) untouched(ctx context.Context, v *api.NodeVolume) (files []string, ok bool) {
	if v.Restore != "" {
		return nil, false
	}
	if r.Digest == "" {
		return nil, isEmpty(v.Path)
	}
	files, sum, err := r.scan(ctx, v.Path)
	if err != nil || sum != r.Sum {
		return files, false
	}
	// A program may have changed only owners or modes. An agent without root may then be unable to replace the files.
	return files, os.Geteuid() == 0 || checkMovable(v.Path) == nil
}

// scan returns the files and links in dir, and a checksum of their names and contents. Owners, modes and empty
// directories don't count, because many images set those at each start. It fails as soon as it finds more than Size.
func (r seedRecord) scan(ctx context.Context, dir string) (files []string, sum string, _ error) {
	root, err := os.OpenRoot(dir) // Tasks may plant links meanwhile.
	if err != nil {
		return nil, "", err
	}
	defer root.Close()
	all, left := sha256.New(), r.Size
	err = fs.WalkDir(root.FS(), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() && !isData(name) {
			return fs.SkipDir
		}
		if err != nil || e.Type()&^fs.ModeSymlink != 0 { // Skip everything but regular files and links.
			return errors.Join(err, ctx.Err())
		}
		content, size, err := readContent(root, name, e, left)
		left -= size
		if left < 0 || len(files) > seed.MaxEntries {
			return errors.New("the volume has more than its seed")
		}
		emptyMountPoint := size <= 0 && e.Type().IsRegular() && slices.Contains(r.MountPoints, name)
		if !emptyMountPoint {
			files = append(files, name)
			fmt.Fprintf(all, "%q %v %q\n", name, e.Type(), content)
		}
		return errors.Join(err, ctx.Err())
	})
	return files, hex.EncodeToString(all.Sum(nil)), err
}

// readContent returns a link's target, or a file's checksum. It reads at most one byte more than limit.
func readContent(root *os.Root, name string, e fs.DirEntry, limit int64) (content string, size int64, _ error) {
	if !e.Type().IsRegular() {
		target, err := root.Readlink(name)
		return target, 0, err
	}
	f, err := root.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK, 0) // It may have become a pipe.
	if err != nil {
		return "", 0, err
	}
	defer f.Close()
	sum := sha256.New()
	size, err = io.Copy(sum, io.NewSectionReader(f, 0, min(limit, seed.MaxBytes)+1))
	return string(sum.Sum(nil)), size, err
}
