package images

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/core/launch"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/client/images/artifactcache"
	"cube/internal/lib/dirtree"
	"cube/internal/lib/diskspace"
)

func (s *Service) openArtifacts() *artifactcache.Cache {
	return artifactcache.Open(artifactcache.Config{
		Dir:   filepath.Join(cmp.Or(s.cfg.Dir.RealPath(), s.cfg.Dir.Path()), "artifacts"),
		Links: s.allArtifactLinks,
		Disk: func() (size, free int64, err error) {
			d, err := diskspace.Of(s.cfg.Dir.Path())
			return d.Size, d.Free, err
		},
	})
}

func (s *Service) allArtifactLinks() (links []string, err error) {
	allocations, err := os.ReadDir(s.cfg.Dir.Allocation(""))
	for _, a := range allocations {
		dir := launch.ArtifactLinks(s.cfg.Dir.Allocation(a.Name()))
		entries, err := os.ReadDir(dir)
		unreadable := err != nil && !errors.Is(err, fs.ErrNotExist)
		if unreadable && a.IsDir() {
			return nil, err
		}
		for _, e := range entries {
			links = append(links, filepath.Join(dir, e.Name()))
		}
	}
	return links, err
}

// FetchArtifacts makes sure that the node has the task's artifacts, and keeps them until the allocation ends.
func (s *Service) FetchArtifacts(ctx context.Context, r *launch.Request, t *api.Task, dir string,
	source driver.ImageSource) error {
	if s.artifacts == nil {
		return nil
	}
	for _, a := range t.Artifacts {
		request := artifactcache.Request{Artifact: a, Job: r.Main.Job, Version: r.Main.Version,
			Images: source, Progress: r.Progress,
			Network: func() (artifactcache.Dial, func(), error) { return s.cfg.BorrowNetwork(ctx, r, t) }}
		if err := s.artifacts.Link(ctx, request, launch.ArtifactLinks(dir)); err != nil {
			return err
		}
	}
	return nil
}

// releaseArtifacts removes the links of an ended allocation, whose directory may be kept for months.
func (s *Service) releaseArtifacts(r *runner.Loop, a *instance.Allocation) {
	t := r.Task(a)
	usesNoArtifacts := t != nil && len(t.Artifacts) == 0
	if s.cfg.Dir == nil || usesNoArtifacts {
		return
	}
	links := launch.ArtifactLinks(s.cfg.Dir.Allocation(r.FormatID(a.ID())))
	r.Go(func(r *runner.Handle) { _ = dirtree.Remove(links) }) // On failure, they go with the directory.
}

// ArtifactMounts returns a mount for each artifact. Programs that run on the host use the links instead.
func (s *Service) ArtifactMounts(job string, t *api.Task) (mounts []driver.Volume) {
	if s.artifacts == nil || api.TraitsOf(t.Driver).HostFiles {
		return nil
	}
	for _, a := range t.Artifacts {
		if slices.ContainsFunc(t.SecretFiles, func(f api.SecretFile) bool { return f.Name == a.SecretPrefix() }) {
			continue // Package secrets mounts it.
		}
		mounts = append(mounts,
			driver.Volume{Name: a.Name, Path: s.artifacts.Path(job, a), Destination: a.Path(), ReadOnly: true})
	}
	return mounts
}
