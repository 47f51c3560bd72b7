package submit

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
	"cube/internal/lib/ociarchive"
	"cube/jobspec"
)

// builtImage is the result of a task's build block, or a packed artifact or seed.
type builtImage struct {
	namespace api.Root
	task      string
	artifact  string              // "" for a build block
	seed      string              // the volume, for a seed
	localID   string              // of a built image, in Docker
	archive   *ociarchive.Archive // shared by the images with the same localID
	stored    []api.Blob          // layers that the servers already have, and that the archive may lack
}

type builtImages []builtImage

// buildImages runs the project's build blocks with the local Docker engine and records the results in its submission.
// The result has the layers that are missing from the cluster pushTo, which is nil if nothing will be pushed. The
// caller must close the result, even if there is an error. Local artifacts become images too, but need no Docker.
// A block without a platform is built for one that the nodes can run.
func (p *Project) buildImages(ctx context.Context, nodes api.Nodes,
	pushTo api.Cluster) (images builtImages, err error) {
	s, sub, files := p.s, &p.Submission, &p.inputs.Files
	if !slices.ContainsFunc(sub.TaskFiles(), mayNeedImages) {
		return nil, nil // Skip parsing, which is slow for large files.
	}
	file, err := jobspec.ParseSubmission(*sub)
	if err != nil {
		return nil, nil // The servers will report this error when the file is submitted.
	}
	if err := files.checkPreviews(file.Jobs); err != nil {
		return nil, err
	}
	defer files.noteLeftOut(s)
	images, err = p.packSeeds(ctx, file.Jobs, pushTo != nil)
	if err != nil {
		return images, cli.Failed(err, "reading %q", sub.FileName)
	}
	artifacts, err := p.packArtifacts(ctx, file.Jobs)
	images = append(images, artifacts...)
	if err != nil {
		return images, cli.Failed(err, "packing artifacts")
	}
	if sub.From != "" {
		return images, nil
	}
	var done finishedBuilds
	platform := sync.OnceValue(func() string { return defaultPlatform(ctx, s, nodes) })
	for _, j := range file.Jobs {
		for _, b := range j.Builds() {
			i := builtImage{namespace: j.RootNamespace(), task: b.Task}
			b.Pull = b.Pull || sub.Pull == api.PullAll
			if b.Platform == "" {
				b.Platform = platform()
			}
			tag, err := done.buildOnce(ctx, s, files, j, b)
			if err == nil {
				err = i.export(ctx, s, tag, pushTo, images)
			}
			if err != nil {
				return images, cli.Failed(err, "building %q", cli.TaskPath(j.Name, b.Task))
			}
			images = append(images, i)
			if err := checkPlatform(j, b, i.archive.Architecture); err != nil {
				return images, cli.Failed(err, "building %q", cli.TaskPath(j.Name, b.Task))
			}
			sub.Built = append(sub.Built, api.BuiltImage{Job: j.Name, Task: b.Task, Digest: i.archive.Digest(),
				Architecture: i.archive.Architecture, Volumes: i.archive.Volumes, Ports: i.archive.Ports})
		}
	}
	return images, nil
}

// finishedBuild is a build block that this command has run.
type finishedBuild struct {
	settings api.Build // without the task
	dir      string    // that its paths are relative to
	tag      string
}

type finishedBuilds []finishedBuild

// buildOnce is like buildImage, but tasks with equal build blocks, such as an app and its worker, share one build.
func (done *finishedBuilds) buildOnce(ctx context.Context, s *cli.Session, files *Files, j *api.Job,
	b api.Build) (string, error) {
	settings := b
	settings.Task = ""
	dir := filepath.Dir(j.Source.FileName)
	for _, earlier := range *done {
		if earlier.dir == dir && reflect.DeepEqual(earlier.settings, settings) {
			return earlier.tag, nil
		}
	}
	tag, err := buildImage(ctx, s, files, j, b)
	if err != nil {
		return "", err
	}
	*done = append(*done, finishedBuild{settings: settings, dir: dir, tag: tag})
	return tag, nil
}

// buildImage runs 'docker build' and returns the image's name in the engine.
func buildImage(ctx context.Context, s *cli.Session, files *Files, j *api.Job, b api.Build) (string, error) {
	// If the file was read from standard input, its paths are relative to the working directory.
	dir, err := filepath.Abs(resolvePath(filepath.Dir(j.Source.FileName), b.Context))
	if err != nil {
		return "", err
	}
	dockerfile := filepath.Clean(resolvePath(dir, b.Dockerfile))
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return "", buildError(j, b, "context", "directory not found: %s", dir)
	}
	if info, err := os.Stat(dockerfile); err != nil || info.IsDir() {
		return "", buildError(j, b, "dockerfile", "file not found: %s. Create it, or set dockerfile", dockerfile)
	}
	root := files.repository(j.Source.FileName)
	if _, err := root.Resolve(dir); err != nil {
		return "", buildError(j, b, "context", "cannot build %s: %w", dir, withAllowHint(err))
	}
	if _, err := root.Resolve(dockerfile); err != nil {
		return "", buildError(j, b, "dockerfile", "cannot read %s: %w", dockerfile, withAllowHint(err))
	}
	options := buildOptions(b, dir, dockerfile)
	// The tag keeps the image in Docker's build cache. It is derived from the build options, so that concurrent builds
	// of different projects or branches don't export each other's images.
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %q", j.Name, options))
	tag := fmt.Sprintf("cube-build/%s:%.6x", b.Task, sum)
	args := []string{"build", "--tag=" + tag}
	if b.Pull {
		args = append(args, "--pull")
	}
	if b.NoCache {
		args = append(args, "--no-cache")
	}
	if s.Getenv("BUILDX_BUILDER") != "" {
		// A custom builder may not load the image into the engine. The tag would then refer to an earlier build.
		args = append(args, "--load")
	}
	secrets, env, err := buildSecrets(ctx, s, files, j, b)
	if err != nil {
		return "", err
	}
	copied, err := root.CopyBuild(ctx, dir, dockerfile)
	if err != nil {
		return "", buildError(j, b, "context", "%w", withAllowHint(err))
	}
	defer copied.Close()
	if len(copied.LeftOut) > 0 {
		s.LogStep(false, "leaving %s out of the build (to include a path, use -allow-read)",
			brief.List(copied.LeftOut, 3))
	}
	warnAboutCopiedSecrets(s, root, j, b, copied, files.secret)
	args = slices.Concat(args, secrets, buildOptions(b, copied.Context, copied.Dockerfile))
	cmd, err := dockerCommand(ctx, s, args...)
	if err != nil {
		return "", err
	}
	cmd.Env = append(cmd.Env, env...)
	cmd.Stdout, cmd.Stderr = s.Stderr, s.Stderr
	if len(b.SensitiveArgs) > 0 { // Docker prints each instruction with its arguments expanded.
		masked := newMaskingWriter(s.Stderr, b.SensitiveArgs)
		defer masked.flush()
		cmd.Stdout, cmd.Stderr = masked, masked
	}
	s.LogStep(true, "Building %q", cli.TaskPath(j.Name, b.Task))
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("'docker build' failed (%w): see its output above. Nothing was submitted%s", err,
			emulationAdvice(b.Platform))
	}
	return tag, nil
}

// export reads the image from Docker, unless an earlier build has had the same result, as with an app and its worker.
func (i *builtImage) export(ctx context.Context, s *cli.Session, tag string, pushTo api.Cluster,
	earlier builtImages) error {
	image, err := inspectImage(ctx, s, tag)
	if err != nil {
		return err
	}
	i.localID = image.ID
	for _, o := range earlier {
		if o.localID == i.localID && o.namespace == i.namespace {
			i.archive, i.stored = o.archive, o.stored
			return nil
		}
	}
	needed := func(string) bool { return false }
	if pushTo != nil {
		i.stored = storedLayers(ctx, pushTo, string(i.namespace))
		needed = notAmong(i.stored)
	}
	i.archive, err = exportImage(ctx, s, tag, needed)
	return err
}

// checkPlatform catches a build that has ignored its platform. Docker does that if a local base image only exists for
// another architecture.
func checkPlatform(j *api.Job, b api.Build, built string) error {
	wanted := architectureOf(b.Platform)
	if wanted == "" || built == wanted {
		return nil
	}
	return buildError(j, b, "platform",
		"Docker built the image for %s instead of %s. Use a base image that supports %s", built, wanted, b.Platform)
}

func resolvePath(dir, path string) string {
	path = filepath.FromSlash(path)
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

func buildOptions(b api.Build, dir, dockerfile string) []string {
	options := []string{"--file=" + dockerfile}
	if b.Target != "" {
		options = append(options, "--target="+b.Target)
	}
	if b.Platform != "" {
		options = append(options, "--platform="+b.Platform)
	}
	for _, name := range cli.SortedKeys(b.Args) {
		options = append(options, "--build-arg="+name+"="+b.SensitiveArgs.Text("args."+name, b.Args[name]))
	}
	return append(options, dir)
}

// buildError returns an error prefixed with the source position of the given key in the build block.
func buildError(j *api.Job, b api.Build, key, format string, args ...any) error {
	return locatedError(j, &api.FieldError{Path: []string{fmt.Sprintf("task %q", b.Task), "build", key},
		Err: fmt.Errorf(format, args...)})
}

func locatedError(j *api.Job, field *api.FieldError) error {
	if at := jobspec.Locate(j, field); at != nil {
		return fmt.Errorf("%s:%d:%d: %w", at.File, at.Line, at.Column, field.Err)
	}
	return field
}

// push uploads the images. It validates the file with the servers first, to avoid uploading images for a job that would
// be rejected.
func (p *Project) push(ctx context.Context, cluster api.Cluster, images builtImages) error {
	s, sub := p.s, p.Submission
	if len(images) == 0 && sub.From == "" {
		return nil
	}
	if sub.From == "" {
		sub.Pull = api.PullNone // The submission itself asks the registries.
	}
	if _, err := cluster.PlanJobs(ctx, sub); err != nil {
		return err
	}
	for _, i := range images {
		name, title := i.describe()
		manifest, err := i.archive.Manifest(i.stored)
		if err != nil {
			return err
		}
		push := api.ImagePush{Namespace: string(i.namespace), Name: name, ImageManifest: manifest}
		smallArtifactOrSeed := i.localID == "" && push.Size() < api.MaxBlobChunk
		quiet := p.compose != nil && smallArtifactOrSeed // A Compose project has many of them.
		if !quiet {
			s.LogStep(true, "Pushing %s (%s)", title, api.ShortDigest(i.archive.Digest()))
		}
		if _, err := uploadImage(ctx, s, cluster, push, i.archive, quiet); err != nil {
			return err
		}
	}
	return nil
}

func (images builtImages) close() {
	for _, i := range images {
		i.archive.Close()
	}
}

// buildAndPush runs the project's build blocks, uploads the images and records them in its submission.
func (p *Project) buildAndPush(ctx context.Context, cluster api.Cluster) error {
	images, err := p.buildImages(ctx, cluster, cluster)
	defer images.close()
	if err != nil {
		return err
	}
	if err := p.push(ctx, cluster, images); err != nil {
		return cli.Failed(err, "running %q", p.source.Name())
	}
	return nil
}

// mayNeedImages reports whether a task file may have a build, an artifact or a seed. It doesn't parse the file.
func mayNeedImages(f api.SubmittedFile) bool {
	if len(f.Files) > 0 {
		return true
	}
	return strings.Contains(f.Source, "build") || strings.Contains(f.Source, "artifact") ||
		strings.Contains(f.Source, "seed")
}
