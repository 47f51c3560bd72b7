package submit

import (
	"cmp"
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
	"cube/api/brief"
	"cube/command/cli"
	"cube/command/project"
	"cube/internal/lib/ociarchive"
	"cube/internal/lib/seed"
)

// packSeeds turns the seeds that have changed into images, and records all seeds in the submission. copies is false for
// a dry run. The caller must close the result, even if there is an error.
func (pr *Project) packSeeds(ctx context.Context, jobs []*api.Job, copies bool) (images builtImages, err error) {
	s, sub, files := pr.s, &pr.Submission, &pr.inputs.Files
	if !slices.ContainsFunc(jobs, func(j *api.Job) bool { return len(j.SeededVolumes()) > 0 }) {
		return nil, nil
	}
	cluster, err := s.Cluster()
	if err != nil {
		return nil, err
	}
	statuses, err := askAboutSeeds(ctx, cluster, *sub)
	if err != nil {
		return nil, err
	}
	var sources []string
	for _, j := range jobs {
		for _, r := range j.SeededVolumes() {
			if source := path.Clean(r.Seed.Source); filepath.IsLocal(source) && source != "." {
				r.Seed = &api.Seed{Source: "./" + source} // In advice, a bare name would mean a Docker volume.
			}
			p := seedPacker{s: s, project: pr, job: j, request: r, root: files.repository(j.Source.FileName),
				copies: copies, built: api.BuiltImage{Job: j.Name, Seed: r.AsDeclared()}}
			for _, status := range statuses {
				if status.Job == j.Name && status.Source == p.built.Seed {
					p.status = status
					p.built.Base = status.Current.Digest
				}
			}
			archive, err := p.pack(ctx)
			if err != nil {
				return images, fmt.Errorf("cannot copy %s to volume %s: %w", r.Seed.Source, p.built.Seed, err)
			}
			if archive != nil {
				p.built.Digest = archive.Digest()
				images = append(images, builtImage{namespace: j.RootNamespace(), seed: p.built.Seed, archive: archive})
			}
			sub.Built = append(sub.Built, p.built)
			sources = append(sources, r.Seed.Source)
		}
	}
	s.LogStep(false, "not live: %s. Programs write to copies in volumes, and nothing comes back to this computer",
		strings.Join(sources, ", "))
	return images, nil
}

func askAboutSeeds(ctx context.Context, cluster api.Cluster, sub api.Submission) ([]api.SeedStatus, error) {
	sub.OnlySeeds = true
	sub.CheckIndex = nil
	answer, err := cluster.PlanJobs(ctx, sub)
	if err != nil {
		return nil, err
	}
	return answer.Seeds, nil
}

// CheckSeedsArrived follows a deployment. A program may have changed its volume for the first time when it stopped.
func (p *Project) CheckSeedsArrived(ctx context.Context, cluster api.Cluster) error {
	if len(p.reseeded) == 0 {
		return nil
	}
	statuses, err := askAboutSeeds(ctx, cluster, p.Submission)
	for _, status := range statuses {
		switch {
		case !slices.Contains(p.reseeded, status.Volume):
		case status.Error != "":
			return errors.New(status.Error)
		case status.Missed, status.Unseeded && status.Changed:
			return fmt.Errorf("the new version runs without your edits to %s, because the program changed volume %s before it stopped: run the command again to see the choices", status.Current.Source, status.Volume)
		}
	}
	return err
}

// seedPacker decides what one volume gets from this computer.
type seedPacker struct {
	s       *cli.Session
	project *Project
	job     *api.Job
	request api.VolumeRequest
	root    *project.Root
	copies  bool
	status  api.SeedStatus
	built   api.BuiltImage
}

// pack returns nil if the job keeps its current seed.
func (p *seedPacker) pack(ctx context.Context) (*ociarchive.Archive, error) {
	base, err := seed.Parse(p.status.Listing)
	if err != nil {
		return nil, err
	}
	current, inUse := p.status.Current, p.status.HasData || p.status.Changed
	if !inUse && !current.HasContent() {
		current, base = api.Seed{}, seed.Listing{}
	}
	p.built.Digest, p.built.Use = current.Digest, current.Use
	p.built.File = cmp.Or(current.File, base.File)
	source := resolvePath(filepath.Dir(p.job.Source.FileName), p.request.Seed.Source)
	if info, err := os.Stat(source); err == nil && !info.IsDir() {
		p.built.File = cmp.Or(p.built.File, info.Name())
	}
	local, err := p.root.ReadSeed(ctx, source, base)
	if err != nil {
		return nil, cmp.Or(ctx.Err(), p.unreadable(source, err))
	}
	if cleaned := !local.HasFiles() && base.HasFiles(); cleaned {
		p.s.LogStep(false, "%s is missing or empty, so volume %s keeps its files", p.request.Seed.Source, p.built.Seed)
		return nil, nil
	}
	if local.Dir == "" && (inUse || current.Digest != "") {
		return nil, nil
	}
	p.askGit(ctx, local)
	p.untrackIgnored(ctx, local, base)
	local.Inherit(base)
	p.built.SecretFiles = prefixed(p.request.SecretPrefix(), local.Secrets)
	if p.status.Changed {
		return p.skipEdits(ctx, local, base)
	}
	return p.replace(ctx, source, local, base)
}

// replace packs the local files for a volume that is new, or that no program has changed.
func (p *seedPacker) replace(ctx context.Context, source string, local *project.Seed,
	base seed.Listing) (*ociarchive.Archive, error) {
	edits, missing := local.Compare(base)
	if !slices.ContainsFunc(edits, p.matters) && p.built.Digest != "" {
		edits = nil
	}
	accepted := p.s.Flags.Consent.CoversVolume(p.status.Volume)
	switch {
	case len(edits) == 0 && len(missing) == 0 && p.built.Digest != "":
		return nil, nil
	case len(edits) == 0 && len(missing) > 0 && !accepted:
		p.s.LogStep(false, "volume %s keeps files that are neither in %s nor in Git: %s. To drop them, add -accept-loss %s",
			p.built.Seed, p.request.Seed.Source, brief.List(missing, 3), p.status.Volume)
		return nil, nil
	case p.status.Error != "":
		return nil, errors.New(p.status.Error)
	case len(missing) > 0 && !accepted:
		return nil, fmt.Errorf("that would drop files that are neither here nor in Git: %s.\nNothing was changed. Run it on the computer that has them, or add -accept-loss %s", brief.List(missing, 5), p.status.Volume)
	case local.CheckSize() != nil:
		return nil, p.unreadable(source, local.CheckSize())
	case !local.HasFiles():
		p.s.LogStep(false, "%s is missing or empty, so volume %s starts empty", p.request.Seed.Source, p.built.Seed)
	case base.Entries != nil && len(edits)+len(missing) > 0:
		p.project.reseeded = append(p.project.reseeded, p.status.Volume)
		p.s.LogStep(false, "%s replaces the files of volume %s, with edits to %s", p.request.Seed.Source, p.built.Seed,
			brief.List(append(edits, missing...), 5))
	case p.status.Unseeded:
		p.project.reseeded = append(p.project.reseeded, p.status.Volume)
	}
	p.built.File = local.File
	return p.packAs(ctx, local, api.SeedReplaces)
}

// skipEdits is for a volume with data of its own. It only records the local files, so that each edit is refused once.
func (p *seedPacker) skipEdits(ctx context.Context, local *project.Seed,
	base seed.Listing) (*ociarchive.Archive, error) {
	edits, missing := local.Compare(base)
	edits = slices.DeleteFunc(edits, func(name string) bool {
		return local.Entries[name].Kind == seed.Dir || !p.matters(name)
	})
	consent := api.EditConsent(p.status.Volume)
	switch {
	case base.Entries == nil && !p.status.Missed:
		p.s.LogStep(false, "volume %s has data of its own, so %s is not copied to it", p.built.Seed,
			p.request.Seed.Source)
	case len(edits) > 0 && !p.s.Flags.Consent.CoversVolume(consent):
		return nil, fmt.Errorf("the volume has data of its own, so it can't take your edits to %s.\nNothing was changed. Choose one for each file, here for %s:\n%s  Go on without the edits: add -accept-loss %s",
			brief.List(edits, 5), edits[0], p.waysToEdit(local, base, edits[0]), consent)
	case len(edits) == 0 && p.built.Digest != "" && !p.status.Missed:
		return nil, nil
	}
	if p.status.Current.HasContent() && local.CheckSize() == nil && len(missing) == 0 {
		return p.packAs(ctx, local, api.SeedSkipped)
	}
	if p.status.Current.HasContent() {
		p.s.LogStep(false, "the version has no copy of %s, so if volume %s is lost, it starts empty unless it has backups",
			p.request.Seed.Source, p.built.Seed)
	}
	for _, name := range missing { // They must not look new on the computer that has them.
		local.Keep(base, name)
	}
	return p.packAs(ctx, local, api.SeedListed)
}

func (p *seedPacker) packAs(ctx context.Context, local *project.Seed, use api.SeedUse) (*ociarchive.Archive, error) {
	if p.copies && use != api.SeedListed && !api.IsPreview(p.job.Namespace()) && local.HasFiles() {
		if err := refuseRunningWriter(ctx, p.s, filepath.Join(local.Dir, local.File)); err != nil {
			return nil, err
		}
	}
	p.built.Use = use
	return local.Pack(ctx, use)
}

// seenBy returns a task that sees a file of the volume, and where. It prefers a writable mount of a task that keeps
// running, and is nil if all tasks have something else mounted over that file.
func (p *seedPacker) seenBy(name string) (task *api.Task, at string) {
	for _, t := range p.job.Tasks {
		for _, m := range t.UseOf(p.request.Source).Mounts {
			m.Subpath = cmp.Or(m.Subpath, p.built.File)
			place := path.Join(m.Path, strings.TrimPrefix(name, m.Subpath))
			writable := func(r api.VolumeRequest) bool { return r.Destination == m.Path && !r.Reads() }
			if !m.Shows(place, name) {
				continue
			}
			if task == nil || slices.ContainsFunc(t.Volumes, writable) {
				task, at = t, place
			}
			if slices.ContainsFunc(t.Volumes, writable) && p.keepsRunning(t) {
				return task, at
			}
		}
	}
	return task, at
}

func (p *seedPacker) keepsRunning(t *api.Task) bool {
	return t.Count > 0 && !p.job.Type.Completes() && !p.job.MustComplete(t)
}

// matters reports whether an edit to a file is meant for a program. One to the project's own definition is not.
func (p *seedPacker) matters(name string) bool {
	definition := []string{p.job.Source.FileName}
	if p.project.compose != nil {
		definition = p.project.compose.project.Files
	}
	file := physicalPath(resolvePath(filepath.Dir(p.job.Source.FileName), path.Join(p.request.Seed.Source, name)))
	task, _ := p.seenBy(name)
	return task != nil && !slices.ContainsFunc(definition, func(f string) bool { return physicalPath(f) == file })
}

// waysToEdit returns a line for each way to get an edit to the program.
func (p *seedPacker) waysToEdit(local *project.Seed, base seed.Listing, name string) string {
	task, at := p.seenBy(name)
	target := p.s.HintName(p.job.Name) + "/" + task.Name
	if local.Entries[name].Kind == "" {
		return fmt.Sprintf("  Unless the program writes it, delete it there too, and then go on as below: cube exec %s -- rm %s\n", target, cli.ShellQuote(at))
	}
	file := p.request.Seed.Source
	if local.File == "" {
		file = strings.TrimSuffix(file, "/") + "/" + name
	}
	mount := fmt.Sprintf("an artifact with source = %q and destination = %q", file, at)
	if p.project.compose != nil {
		mount = file + ":" + at + ":ro"
	}
	return fmt.Sprintf("  If only you write the file, mount it on its own wherever it is used. For %s, that is %s\n  Unless it is a database, copy it, and then go on as below: %s\n",
		task.Name, mount, p.copyCommand(task, base, name, resolvePath(filepath.Dir(p.job.Source.FileName), file), at))
}

// copyCommand returns the command that copies a local file to where a task sees it. name is its path in the volume.
func (p *seedPacker) copyCommand(task *api.Task, base seed.Listing, name, file, at string) string {
	target := p.s.HintName(p.job.Name) + "/" + task.Name
	script := fmt.Sprintf(`-c 'mkdir -p "${0%%/*}/"; cat >"$0"' %s <%s`, cli.ShellQuote(at), cli.ShellQuote(file))
	switch {
	case !p.keepsRunning(task):
		return "cube exec -fresh -write -entrypoint sh " + target + " -- " + script
	case slices.Contains(task.MountPoints(), at): // 'cube cp' replaces files, and a mount can't be replaced.
		return "cube exec -i " + target + " -- sh " + script
	}
	suffix := ""
	for path.Dir(name) != "." && base.Entries[path.Dir(name)].Kind == "" { // The file's directory is new.
		name, file, at = path.Dir(name), filepath.Dir(file), path.Dir(at)
		suffix = "/."
	}
	return "cube cp " + cli.ShellQuote(file+suffix) + " " + cli.ShellQuote(target+":"+at)
}

// unreadable returns nil if the job can run without the source. A volume must never start without its data.
func (p *seedPacker) unreadable(source string, err error) error {
	source = filepath.ToSlash(source)
	if !strings.Contains(source, "/") {
		source = "./" + source // Otherwise, it would name a Docker volume.
	}
	command := "cube volume import " + api.QualifiedName(p.job.Namespace(), p.status.Volume)
	switch {
	case !errors.Is(err, fs.ErrPermission) && !errors.As(err, new(*project.TooLarge)):
		return withAllowHint(err)
	case p.status.Changed || p.status.Error != "":
		p.s.LogStep(false, "volume %s stays as it is, and %s can't be checked for edits: %v", p.built.Seed,
			p.request.Seed.Source, err)
		return nil
	}
	if info, statErr := os.Stat(source); statErr == nil && !info.IsDir() {
		return fmt.Errorf("%w. Copy it into an empty directory, and run '%s ./DIRECTORY'", err, command)
	}
	return fmt.Errorf("%w. To copy it once, run '%s %s'. To start empty, move it away", err, command,
		cli.ShellQuote(source))
}

// askGit marks the files that Git tracks. Outside a repository, there are none.
func (p *seedPacker) askGit(ctx context.Context, local *project.Seed) {
	if local.Dir == "" || local.File != "" {
		return
	}
	tracked, _ := runGit(ctx, p.s, local.Dir, "ls-files", "-z")
	for name := range strings.SplitSeq(tracked, "\x00") {
		if e, ok := local.Entries[name]; ok {
			e.Tracked = true
			local.Entries[name] = e
		}
	}
}

// untrackIgnored corrects base for the files that were taken out of Git since. A fresh checkout lacks those, although
// nobody has deleted them.
func (p *seedPacker) untrackIgnored(ctx context.Context, local *project.Seed, base seed.Listing) {
	const namesPerCall = 100
	gone := slices.DeleteFunc(base.Names(), func(name string) bool {
		return !base.Entries[name].Tracked || local.Entries[name].Kind != ""
	})
	for names := range slices.Chunk(gone, namesPerCall) {
		args := append([]string{"-c", "core.quotePath=false", "check-ignore", "--no-index", "--"}, names...)
		ignored, _ := runGit(ctx, p.s, local.Dir, args...) // It fails if there are none.
		for name := range strings.SplitSeq(ignored, "\n") {
			if e, ok := base.Entries[name]; ok {
				e.Tracked = false
				base.Entries[name] = e
			}
		}
	}
}

// prefixed turns the relative paths of secret files into their names.
func prefixed(prefix string, files []api.SecretFile) []api.SecretFile {
	files = slices.Clone(files)
	for i := range files {
		files[i].Name = path.Join(prefix, files[i].Name)
	}
	return files
}
