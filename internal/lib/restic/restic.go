// Package restic runs the restic program, version 0.14 or later, against a repository that an http.Handler serves.
// Errors are single lines for users. Secrets reach the program through its environment, and it dies with its parent.
package restic

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

// DumpFile is the name of the only file in a snapshot that BackUpStream has made.
const DumpFile = "dump"

// ErrDamaged is wrapped by the errors of operations that have found wrong or missing data in the repository.
var ErrDamaged = errors.New("the stored data is damaged")

// Repository is a restic repository. A canceled operation can leave a lock in it, which its owner has to delete.
type Repository struct {
	Handler  http.Handler // serves restic's REST protocol at "/"
	Password string       // must be random, with at least 128 bits; see replaceKey
	TempDir  string       // where an operation keeps its files while it runs; defaults to os.TempDir
	Twin     Twin         // nil except in tests
}

// Find returns the path of the program, or an error that says how to install it. Only tests have a twin.
func Find(twin Twin) (string, error) {
	if twin != nil {
		return "twin", nil
	}
	program, err := exec.LookPath("restic")
	if err != nil {
		return "", api.Errorf(api.CodeNotSupported,
			"restic is not installed: run 'apt install restic' or 'dnf install restic'")
	}
	return program, nil
}

// versionTimeout is generous, because a slow disk has to read the program first.
const versionTimeout = 10 * time.Second

// Version returns the output of 'restic version'. program is the result of Find.
func Version(program string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), versionTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "version")
	cmd.WaitDelay = time.Second
	output, err := cmd.Output()
	return string(output), err
}

// Init creates the repository unless it exists.
func (r Repository) Init(ctx context.Context) error {
	return r.open(ctx, nil, func(ctx context.Context, s *session) error {
		if _, err := s.relay.request(ctx, http.MethodHead, "config", nil); !errors.Is(err, errMissing) {
			return err
		}
		packs, err := s.relay.list(ctx, "data/")
		if err != nil {
			return err
		}
		if len(packs) > 0 {
			return fmt.Errorf("%w: the repository's config file is missing", ErrDamaged)
		}
		keys, err := s.relay.list(ctx, "keys/") // an interrupted attempt can leave one, which restic would refuse
		if err != nil {
			return err
		}
		for _, key := range keys {
			if _, err := s.relay.request(ctx, http.MethodDelete, "keys/"+key.Name, nil); err != nil {
				return err
			}
		}
		if err := s.run(ctx, command{args: []string{"init"}}); err != nil || s.twin != nil {
			return err
		}
		return s.replaceKey(ctx)
	})
}

// Check verifies the repository's structure. It also reads back a subset of the data, such as "3/7", unless that is "".
// It takes no lock.
func (r Repository) Check(ctx context.Context, subset string) error {
	c := command{args: []string{"check", "--no-lock"}}
	if subset != "" {
		c.args = append(c.args, "--read-data-subset="+subset)
	}
	return r.run(ctx, c)
}

// Forget deletes snapshots. Their data stays until Prune.
func (r Repository) Forget(ctx context.Context, snapshots ...string) error {
	if len(snapshots) == 0 {
		return nil
	}
	return r.run(ctx, command{args: append([]string{"forget", "--"}, snapshots...)})
}

// Prune deletes the data that no snapshot uses.
func (r Repository) Prune(ctx context.Context) error {
	return r.run(ctx, command{args: []string{"prune"}})
}

// dumpBuffer joins the three small writes that restic makes for each file of an archive.
const dumpBuffer = 256 << 10

// Dump writes a file of a snapshot to w, or a directory as a tar archive. It returns CodeNotFound if the snapshot has
// no such file. It takes no lock.
func (r Repository) Dump(ctx context.Context, snapshot, file string, w io.Writer) error {
	out := bufio.NewWriterSize(w, dumpBuffer)
	err := r.run(ctx, command{args: []string{"dump", "--no-lock", "--", snapshot, path.Join("/", file)}, stdout: out})
	if err == nil {
		return out.Flush()
	}
	if strings.HasSuffix(err.Error(), "not found in snapshot") {
		return api.Errorf(api.CodeNotFound, "backup %.8s has no file %.200q", snapshot, file)
	}
	return err
}

// progressInterval is how often an operation reports its progress.
const progressInterval = 500 * time.Millisecond

// Restore writes a snapshot's files to an empty directory. It takes no lock and doesn't sync. The bytes that it reports
// to progress are approximate.
func (r Repository) Restore(ctx context.Context, snapshot, dir string, progress func(written int64)) error {
	return r.open(ctx, &directory{path: dir, writable: true}, func(ctx context.Context, s *session) error {
		var help strings.Builder
		if err := s.run(ctx, command{args: []string{"restore", "--help"}, stdout: &help}); err != nil {
			return err
		}
		args := []string{"restore", "--no-lock", "--target=."}
		if strings.Contains(help.String(), "--sparse") {
			args = append(args, "--sparse")
		}
		// restic would try to remove the label that SELinux gives each new file, and SELinux refuses that.
		if strings.Contains(help.String(), "--exclude-xattr") {
			args = append(args, "--exclude-xattr=security.selinux")
		}
		var watching sync.WaitGroup
		defer watching.Wait()
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		return s.run(ctx, command{
			args:    append(args, "--", snapshot),
			started: func(pid int) { watching.Go(func() { watchWrites(ctx, pid, progress) }) },
			line: func(line string) {
				if problem, ok := strings.CutPrefix(line, "ignoring error for "); ok {
					cancel(s.explain(problem))
				}
			},
		})
	})
}

// watchWrites reports how much a process has written until ctx is done. restic 0.14 says nothing while it restores, and
// it allocates each file in full before it fills it.
func watchWrites(ctx context.Context, pid int, progress func(int64)) {
	for signal.Pause(ctx, progressInterval) {
		var read, written int64
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid)) // the process may have ended
		if _, err := fmt.Sscanf(string(text), "rchar: %d\nwchar: %d", &read, &written); err == nil {
			progress(written)
		}
	}
}

func (r Repository) run(ctx context.Context, c command) error {
	return r.open(ctx, nil, func(ctx context.Context, s *session) error { return s.run(ctx, c) })
}
