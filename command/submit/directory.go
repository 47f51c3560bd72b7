package submit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"cube/api"
	"cube/command/cli"
	"cube/command/project"
	"cube/command/wait"
	"cube/jobspec"
)

// IsTaskDirectory reports whether the argument stands for all task files in a directory.
func (f Source) IsTaskDirectory() bool { return cli.IsDirectory(f.Path) && !f.isCompose() }

// taskFilesIn returns the paths of a directory's task files, sorted.
func taskFilesIn(dir string) (tasks []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		name := e.Name()
		hidden := name[0] == '.'
		if path.Ext(name) != ".hcl" || e.IsDir() || hidden || strings.HasPrefix(name, "docker-bake.") {
			continue
		}
		if file := filepath.Join(dir, name); !isSettingsFile(file, e) {
			tasks = append(tasks, file)
		}
	}
	return tasks, cli.PlainPathError(err)
}

func isSettingsFile(file string, entry fs.DirEntry) bool {
	if filepath.Ext(file) != ".hcl" || !entry.Type().IsRegular() {
		return false
	}
	// If this fails, reading the file as a task file reports why.
	text, err := readProjectFile(project.New(filepath.Dir(file), nil), file, api.MaxSettingsSize)
	return err == nil && jobspec.IsSettings([]byte(text))
}

// directorySubmission reads all task files of a directory. Each gets the variables that it declares.
func (v *Inputs) directorySubmission(ctx context.Context, s *cli.Session, dir string) (api.Submission, error) {
	paths, err := taskFilesIn(dir)
	paths = slices.DeleteFunc(paths, func(path string) bool {
		if v.holdsVariables(path) {
			return true
		}
		return cli.IsFile(path) && !v.Files.repository(path).Exists(path)
	})
	if err == nil && len(paths) == 0 {
		err = errors.New("the directory has no .hcl file and no Compose file")
	}
	if err != nil {
		return api.Submission{}, cli.Failed(err, "reading %q", dir)
	}
	var files []api.SubmittedFile
	used := map[string]bool{}
	for _, name := range paths {
		sub, err := v.taskFileSubmission(s, Source{Path: name})
		if err != nil {
			return sub, err
		}
		declared, err := jobspec.Declared([]byte(sub.Source), name)
		if err != nil {
			return sub, cli.Failed(err, "reading %q", name)
		}
		maps.DeleteFunc(sub.Variables, func(key, _ string) bool {
			own := slices.ContainsFunc(declared, func(d api.Variable) bool { return d.Name == key })
			used[key] = used[key] || own
			return !own
		})
		if err := v.complete(s, &sub, name); err != nil {
			return sub, err
		}
		files = append(files, sub.TaskFiles()...)
	}
	for _, key := range cli.SortedKeys(used) {
		if !used[key] {
			return api.Submission{}, fmt.Errorf("no file in %s declares the variable %.80q", dir, key)
		}
	}
	first := files[0]
	return api.Submission{Source: first.Source, FileName: first.FileName, Variables: first.Variables,
		Files: first.Files, More: files[1:], Namespace: s.Flags.Namespace, Set: originOf(ctx, s, dir).name()}, nil
}

func (v *Inputs) holdsVariables(file string) bool {
	info, err := os.Stat(file)
	return err == nil && slices.ContainsFunc(v.varFiles, func(name string) bool {
		other, err := os.Stat(name)
		return err == nil && os.SameFile(info, other)
	})
}

// Prune stops the jobs that a submitted directory no longer has.
func Prune(ctx context.Context, s *cli.Session, cluster api.Cluster, o *wait.RunFlags, r *api.Registered) error {
	for _, name := range r.Orphans {
		current, err := cli.Retry(ctx, s, cli.ServersAway,
			func() (*api.JobStatus, error) { return cli.JobIfAny(ctx, cluster, name) })
		if err != nil {
			return cli.Failed(err, "pruning %q", name)
		}
		if current == nil || current.Job.Stopped {
			continue
		}
		if current.Job.ModifyIndex > r.Index {
			fmt.Fprintf(s.Stderr, "Job %q has changed in the meantime, so it keeps running\n", name)
			continue
		}
		eval, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.EvaluationView, error) {
			return cluster.StopJob(ctx, name, api.StopRequest{}, w)
		})
		if err != nil {
			return cli.Failed(err, "pruning %q", name)
		}
		flags := wait.StopFlags{Timeout: o.Timeout, Verbose: o.Verbose}
		if err := wait.ForJobStop(ctx, s, cluster, flags, eval.ID, name); err != nil {
			return err
		}
	}
	return nil
}
