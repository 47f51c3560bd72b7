package command

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"cube/api"
	"cube/jobspec"
)

// isTaskDirectory reports whether the argument stands for all task files in a directory.
func (f sourceFile) isTaskDirectory() bool { return isDirectory(f.path) && !f.isCompose() }

// taskFilesIn returns the paths of a directory's task files, sorted.
func taskFilesIn(dir string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		name := e.Name()
		if path.Ext(name) == ".hcl" && !e.IsDir() && name[0] != '.' && !strings.HasPrefix(name, "docker-bake.") {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths, plainPathError(err)
}

// directorySubmission reads all task files of a directory. Each gets the variables that it declares.
func (v *variableFlags) directorySubmission(ctx context.Context, s *session, dir string) (api.Submission, error) {
	paths, err := taskFilesIn(dir)
	paths = slices.DeleteFunc(paths, func(path string) bool {
		return v.holdsVariables(path) || (isFile(path) && !v.project.repository(path).Exists(path))
	})
	if err == nil && len(paths) == 0 {
		err = errors.New("the directory has no .hcl file and no Compose file")
	}
	if err != nil {
		return api.Submission{}, failed(err, "reading %q", dir)
	}
	var files []api.SubmittedFile
	used := map[string]bool{}
	for _, name := range paths {
		sub, err := v.taskFileSubmission(s, sourceFile{path: name})
		if err != nil {
			return sub, err
		}
		declared, err := jobspec.Declared([]byte(sub.Source), name)
		if err != nil {
			return sub, failed(err, "reading %q", name)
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
	for _, key := range sortedKeys(used) {
		if !used[key] {
			return api.Submission{}, fmt.Errorf("no file in %s declares the variable %.80q", dir, key)
		}
	}
	first := files[0]
	return api.Submission{Source: first.Source, FileName: first.FileName, Variables: first.Variables,
		Files: first.Files, More: files[1:], Namespace: s.general.namespace, Set: originOf(ctx, s, dir).name()}, nil
}

func (v *variableFlags) holdsVariables(file string) bool {
	info, err := os.Stat(file)
	return err == nil && slices.ContainsFunc(v.files, func(name string) bool {
		other, err := os.Stat(name)
		return err == nil && os.SameFile(info, other)
	})
}

// prune stops the jobs that a submitted directory no longer has.
func prune(ctx context.Context, s *session, cluster api.Cluster, o *runFlags, r *api.Registered) error {
	for _, name := range r.Orphans {
		current, err := retry(ctx, s, serversAway,
			func() (*api.JobStatus, error) { return jobIfAny(ctx, cluster, name) })
		if err != nil {
			return failed(err, "pruning %q", name)
		}
		if current == nil || current.Job.Stopped {
			continue
		}
		if current.Job.ModifyIndex > r.Index {
			fmt.Fprintf(s.Stderr, "Job %q has changed in the meantime, so it keeps running\n", name)
			continue
		}
		eval, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.EvaluationView, error) {
			return cluster.StopJob(ctx, name, api.StopRequest{}, w)
		})
		if err != nil {
			return failed(err, "pruning %q", name)
		}
		flags := stopFlags{timeout: o.timeout, verbose: o.verbose}
		if err := waitForJobStop(ctx, s, cluster, flags, eval.ID, name); err != nil {
			return err
		}
	}
	return nil
}
