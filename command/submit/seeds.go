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
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/project"
	"cube/internal/lib/ociarchive"
	"cube/internal/lib/seed"
)

// packSeeds turns the seeds that have changed into images, and records all seeds in the submission. copies is false for
// a dry run. The caller must close the result, even if there is an error.
func (p *Project) packSeeds(ctx context.Context, jobs []*api.Job, copies bool) (images builtImages, err error) {
	s, sub, files := p.s, &p.Submission, &p.inputs.Files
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
				// In a suggested command, a bare name would mean a Docker volume.
				r.Seed = &api.Seed{Source: "./" + source}
			}
			packer := seedPacker{s: s, project: p, job: j, request: r, root: files.repository(j.Source.FileName),
				copies: copies, built: api.BuiltImage{Job: j.Name, Seed: r.AsDeclared()}}
			for _, status := range statuses {
				if status.Job == j.Name && status.Source == packer.built.Seed {
					packer.status = status
					packer.built.Base = status.Current.Digest
				}
			}
			if err := packer.checkSQLiteFiles(); err != nil {
				return images, err
			}
			archive, err := packer.pack(ctx)
			if err != nil {
				return images, fmt.Errorf("cannot copy %s to volume %s: %w", r.Seed.Source, packer.built.Seed, err)
			}
			if archive != nil {
				packer.built.Digest = archive.Digest()
				images = append(images,
					builtImage{namespace: j.RootNamespace(), seed: packer.built.Seed, archive: archive})
			}
			sub.Built = append(sub.Built, packer.built)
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

// CheckSeedsArrived checks after a deployment that the volumes got their new seeds. A volume doesn't get its seed if
// the old version's program changed it before stopping.
func (p *Project) CheckSeedsArrived(ctx context.Context, cluster api.Cluster) error {
	if len(p.reseeded) == 0 {
		return nil
	}
	statuses, err := askAboutSeeds(ctx, cluster, p.Submission)
	for _, status := range statuses {
		if !slices.Contains(p.reseeded, status.Volume) {
			continue
		}
		switch {
		case status.Error != "":
			return errors.New(status.Error)
		case status.Missed, status.Unseeded && status.Changed:
			return fmt.Errorf("the new version runs without your edits to %s, because the program changed volume %s before it stopped: run the command again to see the choices", status.Current.Source, status.Volume)
		}
	}
	return err
}

// seedPacker packs what one volume gets from this computer. seed_outcome.go has the rules that it follows.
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

// checkSQLiteFiles refuses to mount a local SQLite database as a single writable file.
func (p *seedPacker) checkSQLiteFiles() error {
	source := resolvePath(filepath.Dir(p.job.Source.FileName), p.request.Seed.Source)
	for _, r := range p.job.WritableMounts() {
		if r.Source != p.request.Source {
			continue
		}
		file, err := p.root.Resolve(filepath.Join(source, r.Subpath))
		if err != nil {
			continue // What is missing becomes a directory, and pack reports other errors.
		}
		if seed.IsSQLite(filepath.Dir(file), filepath.Base(file)) {
			return wording.SQLiteFile(r, cmp.Or(p.status.Current.File, filepath.Base(file)), p.status.HasData)
		}
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() && info.Size() == 0 {
			p.s.PrintWarnings(wording.MaybeSQLiteFile(p.job.Name, r.Destination))
		}
	}
	return nil
}

// pack returns nil if the job keeps its current seed.
func (p *seedPacker) pack(ctx context.Context) (*ociarchive.Archive, error) {
	base, err := seed.Parse(p.status.Listing)
	if err != nil {
		return nil, err
	}
	current := p.status.Current
	inUse := p.status.HasData || p.status.Changed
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
		return nil, cmp.Or(ctx.Err(), p.handleUnreadable(source, err))
	}
	if !local.HasFiles() && base.HasFiles() {
		p.s.LogStep(false, "%s is missing or empty, so volume %s keeps its files", p.request.Seed.Source, p.built.Seed)
		return nil, nil
	}
	hasFilesToKeep := inUse || current.Digest != ""
	if local.Dir == "" && hasFilesToKeep {
		return nil, nil
	}
	p.markTracked(ctx, local)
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
	affectsTask := slices.ContainsFunc(edits, p.editAffectsTask)
	if !affectsTask && p.built.Digest != "" {
		edits = nil
	}
	tooLarge := local.CheckSize()
	outcome := decideReplace(seedFacts{
		status:     p.status,
		edited:     len(edits) > 0,
		missing:    len(missing) > 0,
		accepted:   p.s.Flags.Consent.CoversVolume(p.status.Volume),
		hasSeed:    p.built.Digest != "",
		hasListing: base.Entries != nil,
		hasFiles:   local.HasFiles(),
		tooLarge:   tooLarge != nil,
	})

	switch outcome {
	case seedUnchanged:
		return nil, nil
	case seedKeepsMissing:
		p.s.LogStep(false, "volume %s keeps files that are neither in %s nor in Git: %s. To drop them, add -accept-loss %s",
			p.built.Seed, p.request.Seed.Source, brief.List(missing, 3), p.status.Volume)
		return nil, nil
	case seedNodeSilent:
		return nil, errors.New(p.status.Error)
	case seedWouldDropFiles:
		return nil, fmt.Errorf("that would drop files that are neither here nor in Git: %s.\nNothing was changed. Run it on the computer that has them, or add -accept-loss %s", brief.List(missing, 5), p.status.Volume)
	case seedTooLarge:
		return nil, p.handleUnreadable(source, tooLarge)
	case seedStartsEmpty:
		p.s.LogStep(false, "%s is missing or empty, so volume %s starts empty", p.request.Seed.Source, p.built.Seed)
	case seedReplacesFiles:
		p.s.LogStep(false, "%s replaces the files of volume %s, with edits to %s", p.request.Seed.Source, p.built.Seed,
			brief.List(append(edits, missing...), 5))
	}
	if outcome.reseeds() {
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
		return local.Entries[name].Kind == seed.Dir || !p.editAffectsTask(name)
	})
	consent := api.EditConsent(p.status.Volume)
	facts := seedFacts{
		status:     p.status,
		edited:     len(edits) > 0,
		missing:    len(missing) > 0,
		accepted:   p.s.Flags.Consent.CoversVolume(consent),
		hasSeed:    p.built.Digest != "",
		hasListing: base.Entries != nil,
		hasFiles:   local.HasFiles(),
		tooLarge:   local.CheckSize() != nil,
	}

	switch decideSkip(facts) {
	case skipUnchanged:
		return nil, nil
	case skipRefusesEdits:
		return nil, fmt.Errorf("the volume has data of its own, so it can't take your edits to %s.\nNothing was changed. Choose one for each file, here for %s:\n%s  Go on without the edits: add -accept-loss %s",
			brief.List(edits, 5), edits[0], p.waysToEdit(local, base, edits[0]), consent)
	case skipFirstTime:
		p.s.LogStep(false, "volume %s has data of its own, so %s is not copied to it", p.built.Seed,
			p.request.Seed.Source)
	}
	if keepsSpareCopy(facts) {
		return p.packAs(ctx, local, api.SeedSkipped)
	}
	if p.status.Current.HasContent() {
		p.s.LogStep(false, "the version has no copy of %s, so if volume %s is lost, it starts empty unless it has backups",
			p.request.Seed.Source, p.built.Seed)
	}
	// Keep the missing files in the list. Otherwise, they would count as edits on the computer that has them.
	for _, name := range missing {
		local.Keep(base, name)
	}
	return p.packAs(ctx, local, api.SeedListed)
}

func (p *seedPacker) packAs(ctx context.Context, local *project.Seed, use api.SeedUse) (*ociarchive.Archive, error) {
	mustBeConsistent := p.copies && use != api.SeedListed && !api.IsPreview(p.job.Namespace())
	if mustBeConsistent && local.HasFiles() {
		if err := refuseRunningWriter(ctx, p.s, filepath.Join(local.Dir, local.File)); err != nil {
			return nil, err
		}
	}
	p.built.Use = use
	return local.Pack(ctx, use)
}

// taskThatSees returns a task that sees a file of the volume, and where. It prefers a writable mount of a task that
// keeps running, and is nil if all tasks have something else mounted over that file.
func (p *seedPacker) taskThatSees(name string) (task *api.Task, at string) {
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

// editAffectsTask reports whether an edit to a file is meant for a task. An edit to the task file or Compose file is
// not.
func (p *seedPacker) editAffectsTask(name string) bool {
	definition := []string{p.job.Source.FileName}
	if p.project.isCompose() {
		definition = p.project.compose.project.Files
	}
	jobDir := filepath.Dir(p.job.Source.FileName)
	file := physicalPath(resolvePath(jobDir, path.Join(p.request.Seed.Source, name)))
	task, _ := p.taskThatSees(name)
	return task != nil && !slices.ContainsFunc(definition, func(f string) bool { return physicalPath(f) == file })
}

// handleUnreadable returns nil if the job can run without the source. A volume must never start without its data.
func (p *seedPacker) handleUnreadable(source string, err error) error {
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

// markTracked marks the files that Git tracks. Outside a repository, there are none.
func (p *seedPacker) markTracked(ctx context.Context, local *project.Seed) {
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
