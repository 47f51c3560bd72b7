package command

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"cube/api"
	"cube/api/attach"
	"cube/command/cli"
	"cube/command/project"
	"cube/command/submit"
	"cube/internal/lib/filecopy"
)

// copyProgressInterval keeps short copies silent.
const copyProgressInterval = 3 * time.Second

func newTaskCp(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	c := fileCopy{slot: -1}
	return &cli.Command{
		Meta: m, Name: "task cp", Args: "<source> <destination>", Min: 2, Max: 2, Namespaced: true,
		Synopsis: "Copy files to or from an instance",
		Description: `
Copies a file or a directory between this machine and a running instance, including its volumes. Write the instance's
side as <name>:<path>. If the destination is a directory, the copy goes into it. To copy only a directory's contents,
end the source with "/.". Existing files are replaced. Devices, sockets and pipes are left out.

A file that you replace in a container keeps its owner. New files belong to the program's user or, if that is root, to
the owner of their directory. Unless they are in a volume, they are lost when the instance restarts.

You need the same permission as for 'cube task exec'. The audit log records the path.` + submit.InProjectHelp,
		Example: `
$ cube task cp web:/data/report.csv .
$ cube task cp ./uploads shop/web:/data`,
		Flags: func(f *flag.FlagSet) {
			read.DeclareData(f)
			f.Var((*cli.SlotFlag)(&c.slot), "instance", "Use the instance with this `number`.")
			f.StringVar(&c.part, "part", "", "Use the sidecar or hook with this `name` instead of the main container.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if err := read.Check(); err != nil {
				return err
			}
			if err := c.parse(args[0], args[1]); err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			t, err := submit.FindTarget(ctx, s, c.name, cli.OneTask)
			if err != nil {
				return err
			}
			a, err := instanceFor(ctx, s, cluster, t.Name, c.slot, "")
			if err == nil {
				err = c.run(ctx, cluster, a, &copyProgress{s: s, shown: s.Now()})
			}
			if err != nil {
				return cli.Failed(err, "copying %q", args[0])
			}
			printed, err := read.Emit(s, struct{ Instance, Source, Destination string }{a.Name, args[0], args[1]})
			if !printed {
				fmt.Fprintf(s.Stdout, "Copied %s to %s\n", cli.Printable(args[0]), cli.Printable(args[1]))
			}
			return err
		},
	}
}

// fileCopy is the local end of an api.CopyRequest.
type fileCopy struct {
	api.CopyRequest
	name, part, local string
	slot              int
}

func (c *fileCopy) parse(source, destination string) error {
	c.local = destination
	c.name, c.Path = splitRemotePath(source)
	name, path := splitRemotePath(destination)
	if (name == "") == (c.name == "") {
		return errors.New("exactly one side must be in an instance, as in 'cube cp web:/data/report.csv .'")
	}
	if name != "" {
		c.In = true
		c.local = source
		c.name, c.Path = name, path
	}
	return nil
}

// splitRemotePath splits [namespace:]job[/task]:path. The name is empty for a local path.
func splitRemotePath(arg string) (name, path string) {
	name, path, found := strings.Cut(arg, ":")
	startsLikePath := strings.IndexAny(arg, "./") == 0 || filepath.VolumeName(arg) != ""
	if !found || startsLikePath {
		return "", arg
	}
	if job, rest, ok := strings.Cut(path, ":"); ok && strings.IndexAny(path, "./") != 0 {
		name, path = name+":"+job, rest
	}
	return name, cmp.Or(path, ".")
}

func (c *fileCopy) run(ctx context.Context, cluster api.Cluster, a *api.Allocation, progress *copyProgress) error {
	ctx, cancel := context.WithCancelCause(ctx) // The cause is the error of the side that fails first.
	defer cancel(nil)
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { r.Close() })
	var problems strings.Builder
	remote := &attach.Client{Stdout: w, Stderr: headWriter{&problems}}
	local := func() error { return c.extract(io.TeeReader(r, progress)) }
	if c.In {
		f, err := project.OpenNamed(c.local)
		if err != nil {
			return cli.PlainPathError(err)
		}
		defer f.Close()
		remote.Stdin, remote.Stdout = r, io.Discard
		local = func() error {
			name := filecopy.Name(filepath.ToSlash(c.local))
			return filecopy.Write(io.MultiWriter(w, progress), f, name, filecopy.OpenLocal)
		}
	}
	stream, err := cluster.Exec(ctx, a.ID, api.ExecRequest{Copy: &c.CopyRequest, Part: c.part})
	if err != nil {
		return err
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		// The node doesn't have to read the padding at the end of the archive.
		err := local()
		if err != nil && !errors.Is(err, io.ErrClosedPipe) {
			cancel(err)
		}
		w.Close()
	}()
	code, err := remote.Run(ctx, stream)
	if err != nil || code != 0 {
		cancel(cmp.Or(err, fmt.Errorf("exit code %d: %.300s", code, strings.TrimSpace(problems.String()))))
	}
	w.Close()
	<-done
	return context.Cause(ctx)
}

func (c *fileCopy) extract(archive io.Reader) error {
	// A link or a device, such as /dev/stdout, would be replaced.
	if info, err := os.Lstat(c.local); err == nil && !info.Mode().IsRegular() {
		info, err = os.Stat(c.local)
		if err != nil || !info.IsDir() {
			return fmt.Errorf("%s is not a regular file or a directory", c.local)
		}
	}
	to := filecopy.Destination{Path: filepath.ToSlash(c.local), Name: filecopy.Name(c.Path), OpenDir: os.OpenRoot}
	err := to.Extract(archive)
	if err == nil || errors.Is(err, io.EOF) { // If the archive is empty, the node is about to say why.
		_, _ = io.Copy(io.Discard, archive)
	}
	return err
}

// headWriter keeps the start of a stream, which may be endless.
type headWriter struct{ text *strings.Builder }

func (w headWriter) Write(p []byte) (int, error) {
	if w.text.Len() < 1<<10 {
		w.text.Write(p)
	}
	return len(p), nil
}

// copyProgress counts the bytes that are written to it, and prints the sum now and then.
type copyProgress struct {
	s     *cli.Session
	bytes int64
	shown time.Time
}

func (p *copyProgress) Write(data []byte) (int, error) {
	p.bytes += int64(len(data))
	if now := p.s.Now(); now.Sub(p.shown) >= copyProgressInterval {
		p.shown = now
		fmt.Fprintf(p.s.Stderr, "Copying: %.1f MiB so far\n", float64(p.bytes)/(1<<20))
	}
	return len(data), nil
}
