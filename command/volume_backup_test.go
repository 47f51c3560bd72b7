package command

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"cube/api"
	"cube/internal/protocol/seal"
)

type truncatedBackup struct{ fixedVolumes }

func (truncatedBackup) ReadVolumeBackup(context.Context, string, api.VolumeBackupSelector,
	string) (io.ReadCloser, error) {
	return io.NopCloser(io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF))), nil
}

func TestVolumeBackupCommands(t *testing.T) {
	key, file := seal.NewKey(), filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, []byte(key.RecoveryKey()), 0o600); err != nil {
		t.Fatal(err)
	}
	p := newTerminal(t, truncatedBackup{})
	p.cube(0, "volume", "backup", "password", "-recovery-key", file,
		"s3:https://s3.test/b/volumes/"+key.VolumeBackupFolder()+"/restic/default/db/1/")
	p.shows("export RESTIC_PASSWORD=" + key.VolumeBackupPassword("default/db/1"))
	for want, args := range map[string][]string{
		"another cluster":      {"backup", "password", "-recovery-key", file, "/volumes/0/restic/default/db/1"},
		"is not a repository":  {"backup", "password", "-recovery-key", file, "db"},
		"output is incomplete": {"backup", "get", "db", "latest"},
	} {
		p.fresh()
		p.cube(1, append([]string{"volume"}, args...)...)
		if !strings.Contains(p.stderr.String(), want) {
			t.Errorf("%v: %s\nwant %q", args, p.stderr.String(), want)
		}
	}
}

// interruptedBackup is truncated once, and then has the given content.
type interruptedBackup struct {
	truncatedBackup
	content string
	reads   int
}

func (b *interruptedBackup) ReadVolumeBackup(ctx context.Context, name string, of api.VolumeBackupSelector,
	path string) (io.ReadCloser, error) {
	b.reads++
	if b.reads == 1 {
		return b.truncatedBackup.ReadVolumeBackup(ctx, name, of, path)
	}
	return io.NopCloser(strings.NewReader(b.content)), nil
}

func TestBackupDownloadResumes(t *testing.T) {
	p := newTerminal(t, &interruptedBackup{content: "half and the rest"})
	p.cube(0, "volume", "backup", "get", "db", "latest")
	if got := p.stdout.String(); got != "half and the rest" {
		t.Errorf("got %q", got)
	}
	p = newTerminal(t, &interruptedBackup{content: "a newer backup"})
	p.cube(1, "volume", "backup", "get", "db", "latest")
	p.complains("the backup has changed")
}
