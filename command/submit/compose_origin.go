package submit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"cube/api"
	"cube/command/cli"
	"cube/jobspec/convert"
)

// origin is where a project's files are. Compose names a project after its directory, so two projects can have one
// name, and one project can have two. A job records its origin in api.Job.File.
type origin struct {
	dir        string // absolute
	repository string // such as acme/shop; "" unless it is a clone
	within     string // the way from the top of its Git repository
}

func originOf(ctx context.Context, s *cli.Session, dir string) origin {
	o := origin{}
	o.dir, _ = filepath.Abs(dir) // The directory has just been read.
	within, err := runGit(ctx, s, dir, "rev-parse", "--show-prefix")
	if err != nil {
		return o
	}
	o.within = within
	o.repository = api.RepositoryName(remoteOf(ctx, s, dir))
	return o
}

// name is the same in all clones of a repository, such as acme/shop/deploy. Otherwise, it is the full path: a name that
// two directories had in common would let each prune the other's jobs.
func (o origin) name() string {
	if o.repository == "" {
		return filepath.ToSlash(o.dir)
	}
	return path.Join(o.repository, o.within)
}

// top returns the top of the repository, or else the directory itself.
func (o origin) top() string {
	depth := strings.Count(o.within, "/") // Git ends each directory with a slash.
	return filepath.Join(o.dir, strings.Repeat("../", depth))
}

// locate returns where a name such as api.Job.File would be on this computer, or "" if it is in another repository.
func (o origin) locate(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	if rest, ok := strings.CutPrefix(name+"/", o.repository+"/"); ok && o.repository != "" {
		return filepath.Join(o.top(), rest)
	}
	return ""
}

// hasName reports whether a name stands for this origin. A clone of a local directory has its path without the
// first slash.
func (o origin) hasName(name string) bool {
	same := func(own string) bool { return strings.EqualFold(strings.Trim(own, "/"), strings.Trim(name, "/")) }
	if same(o.name()) || same(filepath.ToSlash(o.dir)) {
		return true
	}
	return filepath.IsAbs(name) && physicalPath(name) == physicalPath(o.dir)
}

// lacksFile reports whether the named file belongs on this computer, but is missing.
func (o origin) lacksFile(name string) bool {
	_, err := os.Stat(o.locate(name))
	return o.locate(name) != "" && errors.Is(err, fs.ErrNotExist)
}

// ownsJob reports whether a job comes from this origin, or has no recorded origin.
func (o origin) ownsJob(j *api.Job) bool { return j.File == "" || o.hasName(path.Dir(j.File)) }

// foreignFile returns the file of another origin that the named job comes from, or "" if there is none. If the job
// doesn't exist, current is nil, and the volumes that it has left decide.
func (o origin) foreignFile(name string, current *api.Job, volumes []*api.VolumeView) string {
	if current != nil {
		if o.ownsJob(current) {
			return ""
		}
		return current.File
	}
	var file string
	for _, v := range volumes {
		for _, b := range v.Bindings {
			if b.Job != name || b.Use.File == "" {
				continue
			}
			if !o.hasName(path.Dir(b.Use.File)) {
				file = b.Use.File
			}
		}
	}
	return file
}

// checkOrigin refuses to take over the job of another directory, or the data that it has left.
func (c *composeInput) checkOrigin(s *cli.Session) error {
	name := c.cluster.name
	from := c.origin.foreignFile(name, c.cluster.current, c.cluster.volumes)
	consent := api.OriginConsent(name)
	if from == "" || slices.Contains(s.Flags.Consent.Loss, consent) {
		return nil
	}
	return api.Errorf(api.CodeDataLoss, "job %q and its data belong to the project in %s, but this is %s. To run both, set another name at the top of the Compose file. If it is the same project, add -accept-loss %s once", name, path.Dir(from), c.origin.name(), consent)
}

// checkRenamed refuses a new job that would start empty, although the project has data under its earlier name. The
// servers detect a rename if the origin is the same. This check covers a renamed directory, because only this computer
// can see that the old one is gone.
func (c *composeInput) checkRenamed(s *cli.Session, other *api.Job) error {
	project := convert.ProjectOf(other)
	if project == "" || c.origin.ownsJob(other) {
		return nil
	}
	renamed := c.origin.lacksFile(other.File) && c.job.SameServices(other)
	if !renamed {
		return nil
	}
	var left []string
	for _, v := range c.cluster.volumes {
		owned := v.Label.Owner == other.Name && v.Label.Slot == 0 && len(v.Bindings) > 0
		if !owned || v.Empty {
			continue
		}
		if !s.Flags.Consent.CoversVolume(v.Name) {
			left = append(left, v.Name)
		}
	}
	if len(left) == 0 {
		return nil
	}
	return api.Errorf(api.CodeDataLoss, "this project has run as job %q, so the new job %q would start without its data. To go on with that job, set 'name: %s' at the top of the Compose file. To start empty, add -accept-loss %s", other.Name, c.cluster.name, project, strings.Join(left, ","))
}

// Hint says how to keep the job of a project that the servers take for a renamed one.
func (c *composeInput) Hint(s *cli.Session, err error) {
	for _, l := range api.LossesOf(err) {
		i := slices.IndexFunc(c.cluster.neighbors, func(j *api.Job) bool { return j.Name == l.Data.Job })
		if l.Kind != api.LossRenamed || i < 0 {
			continue
		}
		if project := convert.ProjectOf(c.cluster.neighbors[i]); project != "" {
			fmt.Fprintf(s.Stderr, "To go on with job %q instead, set 'name: %s' at the top of the Compose file\n",
				l.Data.Job, cli.Printable(project))
			return
		}
	}
}

// diskMount is a mount of a path that Compose would use in place.
type diskMount struct {
	source         string // as the job has it
	copied, writes bool
}

func diskMounts(j *api.Job) (mounts []diskMount) {
	for _, t := range j.Tasks {
		for _, r := range t.Volumes {
			if r.Seed != nil {
				mounts = append(mounts, diskMount{source: r.Seed.Source, copied: true, writes: !r.Reads()})
			}
		}
		for _, a := range t.Artifacts {
			if a.IsLocal() && a.KeepsModes() {
				mounts = append(mounts, diskMount{source: a.Source, copied: true})
			}
		}
		entries, _ := api.OptionStrings(t.Config["host_paths"])
		for _, entry := range entries {
			source, _, _ := strings.Cut(entry, ":")
			same := func(p api.HostPath) bool { return p.Source == source }
			written := slices.ContainsFunc(t.WrittenHostPaths(), same)
			if source != "/" { // Only monitoring tools mount the whole host.
				mounts = append(mounts, diskMount{source: source, writes: written})
			}
		}
	}
	return mounts
}

// pathFrom returns the mount's source path for a project in dir.
func (m diskMount) pathFrom(dir string) string {
	if m.copied {
		return path.Join(dir, m.source)
	}
	return m.source
}

// checkSharedFiles refuses a mount whose files another project has too, if either project writes to the files and
// either project only gets a copy of them.
func (c *composeInput) checkSharedFiles(ctx context.Context, s *cli.Session, other *api.Job) error {
	consent := c.cluster.name + "/split"
	if other.File == "" || slices.Contains(s.Flags.Consent.Loss, consent) {
		return nil
	}
	for _, own := range c.cluster.added {
		// If the other job comes from a repository, its paths start with the repository's name. The mount may point
		// into a clone of that repository, so compare that name too.
		local := own.pathFrom(filepath.ToSlash(c.origin.dir))
		names := []string{local, own.pathFrom(c.origin.name())}
		if cli.IsDirectory(local) && !api.PathWithin(local, filepath.ToSlash(c.origin.top())) {
			names = append(names, originOf(ctx, s, local).name())
		}
		for _, otherMount := range diskMounts(other) {
			copied := own.copied || otherMount.copied
			written := own.writes || otherMount.writes
			if !copied || !written {
				continue
			}
			at := otherMount.pathFrom(path.Dir(other.File))
			overlaps := func(p string) bool { return api.PathWithin(p, at) || api.PathWithin(at, p) }
			if slices.ContainsFunc(names, overlaps) {
				return api.Errorf(api.CodeDataLoss, "job %q also mounts %s, but a relative path is only a copy, so the projects would not see each other's changes. To share the files, write the absolute path in both. To keep them apart, add -accept-loss %s once", other.Name, own.source, consent)
			}
		}
	}
	return nil
}
