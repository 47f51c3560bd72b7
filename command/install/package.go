package install

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	goversion "github.com/hashicorp/go-version"

	"cube/api"
	"cube/command/cli"
)

// Build identifies a binary of Cube. The zero Build stands for none.
type Build struct {
	Version string
	Commit  string // empty if unknown
	Date    int64  // of the commit, in Unix seconds
}

// parseBuild reads the output of build_of in the script.
func parseBuild(text string) Build {
	version, rest, _ := strings.Cut(text, " ")
	commit, date, _ := strings.Cut(rest, " ")
	seconds, _ := strconv.ParseInt(date, 10, 64) // It only counts if there is a commit.
	return Build{version, commit, seconds}
}

// String returns the version. Development builds all have the same one, so they also get their commit.
func (b Build) String() string {
	if b.Commit != "" && strings.HasSuffix(b.Version, "-dev") {
		return fmt.Sprintf("%s (%.8s)", b.Version, b.Commit)
	}
	return b.Version
}

// compare is negative if b is older than o. Builds of one version differ by their commits, if both know theirs.
func (b Build) compare(o Build) int {
	mine, myErr := goversion.NewSemver(b.Version)
	other, otherErr := goversion.NewSemver(o.Version)
	if myErr != nil || otherErr != nil {
		return cmp.Compare(b.Version, o.Version)
	}
	if b.Commit == "" || o.Commit == "" {
		return mine.Compare(other)
	}
	return cmp.Or(mine.Compare(other), cmp.Compare(b.Date, o.Date))
}

// Packages finds and sends the packages of one build. It is safe for concurrent use.
type Packages struct {
	Build Build
	Path  string // a package, or a directory that has them under the names of a release

	read sync.Map // by file: func() ([]byte, error)
}

func (p *Packages) fileFor(architecture string) string {
	if cli.IsDirectory(p.Path) {
		return filepath.Join(p.Path, fmt.Sprintf("cube_%s_linux_%s.deb", p.Build.Version, architecture))
	}
	return p.Path
}

func (p *Packages) contentOf(file string) ([]byte, error) {
	read, _ := p.read.LoadOrStore(file, sync.OnceValues(func() ([]byte, error) { return os.ReadFile(file) }))
	return read.(func() ([]byte, error))()
}

// send unpacks the package on a machine, and checks that it has arrived whole and is the right one.
func (p *Packages) send(ctx context.Context, m *Machine) error {
	file := p.fileFor(m.Architecture)
	advice := fmt.Sprintf("Build it with 'make package ARCH=%s', or name it with -package", m.Architecture)
	content, err := p.contentOf(file)
	if err != nil {
		return fmt.Errorf("it needs the package %s: %w. %s", file, cli.PlainPathError(err), advice)
	}
	m.say("sending the package (%s)", api.FormatBytes(int64(len(content))))
	out, err := m.session.call(ctx, fmt.Sprintf("unpack %x", sha256.Sum256(content)), content)
	if err != nil {
		return fmt.Errorf("%s is no package of Cube that runs on %s: %w. %s", file, m.Architecture, err, advice)
	}
	if got := parseBuild(out); got.compare(p.Build) != 0 {
		return fmt.Errorf("%s has Cube %s, but this command is %s. %s", file, got, p.Build, advice)
	}
	return nil
}
