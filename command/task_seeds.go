package command

import (
	"cmp"
	"context"
	"encoding/json"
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
	"cube/command/project"
	"cube/internal/lib/ociarchive"
	"cube/internal/lib/seed"
)

// packSeeds turns the seeds that have changed into images, and records all seeds in sub. copies is false for a dry run.
// The caller must close the result, even if there is an error.
func packSeeds(ctx context.Context, s *session, sub *api.Submission, files *projectFiles, jobs []*api.Job,
	copies bool) (images builtImages, err error) {
	if !slices.ContainsFunc(jobs, func(j *api.Job) bool { return len(j.SeededVolumes()) > 0 }) {
		return nil, nil
	}
	cluster, err := s.cluster()
	if err != nil {
		return nil, err
	}
	query := *sub
	query.OnlySeeds = true
	answer, err := cluster.PlanJobs(ctx, query)
	if err != nil {
		return nil, err
	}
	room := api.MaxSourceBytes / 2 // for the listings, in a plan's request
	for _, j := range jobs {
		for _, r := range j.SeededVolumes() {
			p := seedPacker{s: s, job: j, request: r, root: files.repository(j.Source.FileName), copies: copies,
				built: api.BuiltImage{Job: j.Name, Seed: r.AsDeclared()}}
			for _, status := range answer.Seeds {
				if status.Job == j.Name && status.Source == p.built.Seed {
					p.status = status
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
			if len(p.built.Listing) > room {
				p.built.Listing = nil
				s.logStep(false, "%s has too many files to plan, so only 'cube run' checks it for conflicts", r.Seed.Source)
			}
			room -= len(p.built.Listing)
			sub.Built = append(sub.Built, p.built)
		}
	}
	return images, nil
}

// seedPacker decides what one volume gets from this computer.
type seedPacker struct {
	s       *session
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
	p.built.Digest = p.status.Current.Digest
	p.built.File = cmp.Or(p.status.Current.File, base.File)
	source := resolvePath(filepath.Dir(p.job.Source.FileName), p.request.Seed.Source)
	if p.status.Foreign {
		if info, err := os.Stat(source); err == nil && !info.IsDir() {
			p.built.File = cmp.Or(p.built.File, info.Name())
		}
		p.s.logStep(false, "volume %s has data from elsewhere, so %s is not copied to it", p.built.Seed,
			p.request.Seed.Source)
		return nil, nil
	}
	local, err := p.read(ctx, source, base)
	if err != nil {
		return nil, cmp.Or(ctx.Err(), p.unreadable(source, err))
	}
	usable := p.status.HasData || (p.built.Digest != "" && base.Complete())
	if usable && (local.Dir == "" || (!local.HasFiles(".") && (base.HasFiles(".") || p.status.Forgotten))) {
		if base.HasFiles(".") {
			p.s.logStep(false, "%s is missing or empty, so volume %s keeps its files", p.request.Seed.Source,
				p.built.Seed)
		}
		return nil, nil
	}
	p.built.File = local.File
	p.built.SecretFiles = prefixed(p.request.SecretPrefix(), local.Secrets)
	return p.packChanges(ctx, local, base, usable)
}

// read lists the source. A preview only gets what a fresh clone would have, because the rest may be real data.
func (p *seedPacker) read(ctx context.Context, source string, base seed.Listing) (*project.Seed, error) {
	if entries, err := os.ReadDir(source); !api.IsPreview(p.job.Namespace()) || errors.Is(err, fs.ErrNotExist) ||
		(err == nil && len(entries) == 0) {
		return p.root.ReadSeed(ctx, source, base, nil)
	}
	absolute, err := p.root.Resolve(source)
	if err != nil {
		return nil, err
	}
	leftOut := map[string]bool{}
	tracked, err := runGit(ctx, p.s, filepath.Dir(p.job.Source.FileName), "--literal-pathspecs", "ls-files", absolute)
	others := ""
	if tracked == "" {
		others = "."
	} else if isDirectory(source) {
		others, err = runGit(ctx, p.s, source, "ls-files", "-z", "--others", "--directory")
	}
	if err != nil {
		return nil, errors.New("a preview only gets the files that Git tracks, because others may be real data: run it in a Git repository")
	}
	for name := range strings.FieldsFuncSeq(others, func(r rune) bool { return r == 0 }) {
		leftOut[path.Clean(name)] = true
	}
	if len(leftOut) > 0 {
		p.s.logStep(false, "the preview doesn't get the files in %s that Git doesn't track", p.request.Seed.Source)
	}
	return p.root.ReadSeed(ctx, source, base, leftOut)
}

// packChanges packs the local files, unless they add nothing to a usable base.
func (p *seedPacker) packChanges(ctx context.Context, local *project.Seed, base seed.Listing,
	usable bool) (*ociarchive.Archive, error) {
	volume, source := p.built.Seed, p.request.Seed.Source
	p.askGit(ctx, local)
	next, kept := local.Follow(base, p.mountedPaths())
	unchanged := usable && p.built.Digest != "" && next.Same(base)
	if len(kept) > 0 && !p.status.HasData && !unchanged {
		p.s.logStep(false, "volume %s starts without files that the last version had: %s", volume, brief.List(kept, 3))
	} else if len(kept) > 0 {
		p.s.logStep(false, "volume %s keeps files that are neither in %s nor in Git: %s", volume, source,
			brief.List(kept, 3))
	}
	switch {
	case unchanged:
		return nil, nil
	case p.status.HasData:
		local.Listing = next
		p.announceDeletions(base, next)
	case !local.HasFiles("."):
		p.s.logStep(false, "%s is missing or empty, so volume %s starts empty", source, volume)
	}
	if p.copies && !api.IsPreview(p.job.Namespace()) && local.Dir != "" && local.HasFiles(".") {
		if err := refuseRunningWriter(ctx, p.s, filepath.Join(local.Dir, local.File)); err != nil {
			return nil, err
		}
	}
	if p.status.Forgotten {
		p.s.logStep(false, "Cube no longer knows what volume %s was filled with, so only later changes to %s reach it",
			volume, source)
	}
	if !p.copies && p.status.HasData {
		p.built.Listing, _ = json.Marshal(local.Listing) // Pack reports the error.
	}
	return local.Pack(ctx)
}

func (p *seedPacker) announceDeletions(base, next seed.Listing) {
	gone := slices.DeleteFunc(base.Names(), func(name string) bool {
		return base.Entries[name].Kind == seed.Dir || next.Entries[name].Kind != ""
	})
	if len(gone) > 0 {
		p.s.logStep(false, "volume %s loses the files that you deleted from %s: %s. 'cube task revert %s' undoes that",
			p.built.Seed, p.request.Seed.Source, brief.List(gone, 5), p.s.hintName(p.job.Name))
	}
}

// unreadable returns nil if the job can run without the source. A volume must never start without its data.
func (p *seedPacker) unreadable(source string, err error) error {
	if source = filepath.ToSlash(source); !strings.Contains(source, "/") {
		source = "./" + source // Otherwise, it would name a Docker volume.
	}
	command := "cube volume import " + api.QualifiedName(p.job.Namespace(), p.status.Volume)
	switch {
	case !errors.Is(err, fs.ErrPermission) && !errors.As(err, new(*project.TooLarge)):
		return withAllowHint(err)
	case p.status.HasData:
		p.s.logStep(false, "volume %s stays as it is, because %s can't be copied: %v", p.built.Seed,
			p.request.Seed.Source, err)
		return nil
	}
	if info, statErr := os.Stat(source); statErr == nil && !info.IsDir() {
		return fmt.Errorf("%w. Copy it into an empty directory, and run '%s ./DIRECTORY'", err, command)
	}
	return fmt.Errorf("%w. To copy it once, run '%s %s'. To start empty, move it away", err, command,
		shellQuote(source))
}

func (p *seedPacker) mountedPaths() (paths []string) {
	for _, t := range p.job.Tasks {
		for _, r := range t.Volumes {
			if r.Source == p.request.Source && r.Subpath != "" {
				paths = append(paths, r.Subpath)
			}
		}
	}
	return paths
}

// askGit marks the files that Git tracks or ignores. Outside a repository, they are neither.
func (p *seedPacker) askGit(ctx context.Context, local *project.Seed) {
	if local.Dir == "" || local.File != "" {
		return
	}
	list := func(flags ...string) map[string]bool {
		out, _ := runGit(ctx, p.s, local.Dir, append([]string{"ls-files", "-z"}, flags...)...)
		names := map[string]bool{}
		for name := range strings.SplitSeq(out, "\x00") {
			names[name] = true
		}
		return names
	}
	tracked, ignored := list(), list("--others", "--ignored", "--exclude-standard")
	for name, e := range local.Entries {
		e.Tracked = tracked[name]
		e.Ignored = ignored[name]
		local.Entries[name] = e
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
