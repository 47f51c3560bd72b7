package submit

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"reflect"
	"slices"

	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/project"
	"cube/internal/lib/ociarchive"
	"cube/jobspec"
	"cube/jobspec/convert"
)

// builtImage is the result of a task's build block, or a packed artifact or seed.
type builtImage struct {
	namespace api.Root
	name      string              // of a built image, in the store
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
	if err := files.checkPreviews(p.Jobs); err != nil {
		return nil, err
	}
	defer files.noteLeftOut(s)
	builds, err := p.prepareBuilds(ctx, p.Jobs)
	if err != nil {
		return nil, err
	}
	if len(builds) > 0 && pushTo != nil {
		if err := p.checkBeforeBuild(ctx, pushTo); err != nil {
			return nil, cli.Failed(err, "running %q", p.source.Name())
		}
	}
	images, err = p.packSeeds(ctx, p.Jobs, pushTo != nil)
	if err != nil {
		return images, cli.Failed(err, "reading %q", sub.FileName)
	}
	artifacts, err := p.packArtifacts(ctx, p.Jobs)
	images = append(images, artifacts...)
	if err != nil {
		return images, cli.Failed(err, "packing artifacts")
	}
	if len(builds) == 0 {
		return images, nil
	}
	ctx, stop := s.Interrupt(ctx) // The copy of the build's context must also be removed after Ctrl-C.
	defer stop()
	platform := ""
	if slices.ContainsFunc(builds, func(b *build) bool { return b.Platform == "" }) {
		platform = defaultPlatform(ctx, s, nodes)
	}
	for n, b := range builds {
		b.Platform = cmp.Or(b.Platform, platform)
		i, err := p.buildImage(ctx, b, builds[:n], pushTo, images)
		if err == nil {
			images = append(images, i)
			err = checkPlatform(b.job, b.Build, i.archive.Architecture)
		}
		if err != nil {
			return images, cmp.Or(interruption(ctx, s), cli.Failed(err, "building %s", b.title()))
		}
		sub.Built = append(sub.Built, api.BuiltImage{Job: b.job.Name, Task: b.Task, Digest: i.archive.Digest(),
			Architecture: i.archive.Architecture, Volumes: i.archive.Volumes, Ports: i.archive.Ports})
	}
	return images, nil
}

// interruption says so if Ctrl-C has ended a build or an upload, and returns the command's result. It is nil otherwise.
func interruption(ctx context.Context, s *cli.Session) error {
	if ctx.Err() == nil {
		return nil
	}
	fmt.Fprintln(s.Stderr, "Interrupted. Nothing was submitted")
	return cli.ExitCode(cli.ExitInterrupted)
}

// checkBeforeBuild returns the refusal that the submission would get, whatever its builds produce.
func (p *Project) checkBeforeBuild(ctx context.Context, cluster api.Cluster) error {
	sub := p.Submission
	sub.BeforeBuild = true
	forecast, err := cluster.PlanJobs(ctx, sub)
	if err != nil {
		return err
	}
	p.s.PrintWarnings(forecast.Warnings)
	p.warned = forecast.Warnings
	var losses []api.Loss
	for _, j := range forecast.Jobs {
		for _, l := range j.Losses {
			if !p.s.Flags.Consent.CoversLoss(&l) {
				losses = append(losses, l)
			}
		}
	}
	if len(losses) > 0 {
		return wording.LossError(losses)
	}
	return nil
}

// build is a build block whose files and secrets are there.
type build struct {
	api.Build
	job             *api.Job
	dir, dockerfile string
	root            *project.Root
	secrets, env    []string // see buildSecrets
	sharers         []string // the later tasks that have the same build block
	imageName       string   // what messages and the store call the image
	tag             string   // the image's name in the engine, once it is built
	baseName        string   // the name under which later builds use the image, if any do
}

func (b *build) name() string { return cli.TaskPath(b.job.Name, b.Task) }

// title is what messages call the build.
func (b *build) title() string {
	if len(b.sharers) == 0 {
		return fmt.Sprintf("%q", b.name())
	}
	return fmt.Sprintf("%q for %s", b.imageName, brief.List(append([]string{b.name()}, b.sharers...), 4))
}

// sameAs reports whether both blocks give the same image, as those of an app and its worker do.
func (b *build) sameAs(other *build) bool {
	settings := other.Build
	settings.Task = b.Task
	sameDirectory := filepath.Dir(b.job.Source.FileName) == filepath.Dir(other.job.Source.FileName)
	return sameDirectory && reflect.DeepEqual(b.Build, settings)
}

// prepareBuilds checks all build blocks, so that a mistake in the last one isn't found after the others have run.
func (p *Project) prepareBuilds(ctx context.Context, jobs []*api.Job) (builds []*build, err error) {
	if p.Submission.From != "" {
		return nil, nil
	}
	for _, j := range jobs {
		for _, block := range j.Builds() {
			block.Pull = block.Pull || p.Submission.Pull == api.PullAll
			b, err := prepareBuild(ctx, p.s, &p.inputs.Files, j, block)
			if err != nil {
				return nil, cli.Failed(err, "building %q", cli.TaskPath(j.Name, block.Task))
			}
			builds = append(builds, b)
		}
	}
	if p.isCompose() {
		builds, err = basesFirst(builds, p.compose.job.Bases)
		if err != nil {
			return nil, err
		}
	}
	for n, b := range builds {
		if same := slices.IndexFunc(builds[:n], b.sameAs); same >= 0 {
			builds[same].sharers = append(builds[same].sharers, b.name())
			builds[same].imageName = p.sharedImageName(builds[same])
		}
	}
	return builds, nil
}

// sharedImageName names an image that several tasks run: as a Compose file does, or else after the job.
func (p *Project) sharedImageName(b *build) string {
	if p.isCompose() {
		for service, task := range p.compose.job.Tasks {
			name := path.Base(api.ImageRepository(p.compose.project.Services[service].Image))
			if task == b.Task && (api.ImageRef{Name: name}).Check() == nil {
				return name
			}
		}
	}
	return api.ShortName(b.job.Name)
}

// basesFirst puts each build after those whose results it uses, and tells those their names. bases is by task.
func basesFirst(builds []*build, bases map[string][]convert.BaseImage) (sorted []*build, _ error) {
	waiting := map[string]*build{}
	for _, b := range builds {
		waiting[b.Task] = b
	}
	for _, b := range builds {
		for _, base := range bases[b.Task] {
			waiting[base.Task].baseName = base.Name
			b.Pull = false // Docker would ask a registry for the project's own image.
		}
	}
	isMissing := func(base convert.BaseImage) bool { return waiting[base.Task] != nil }
	isReady := func(b *build) bool { return !slices.ContainsFunc(bases[b.Task], isMissing) }
	for len(builds) > 0 {
		i := slices.IndexFunc(builds, isReady)
		if i < 0 {
			return nil, fmt.Errorf("cannot build %s: the Dockerfiles use each other's images in a circle",
				brief.List(cli.SortedKeys(waiting), 5))
		}
		sorted = append(sorted, builds[i])
		delete(waiting, builds[i].Task)
		builds = slices.Delete(builds, i, i+1)
	}
	return sorted, nil
}

func prepareBuild(ctx context.Context, s *cli.Session, files *Files, j *api.Job, b api.Build) (*build, error) {
	// If the file was read from standard input, its paths are relative to the working directory.
	dir, err := filepath.Abs(resolvePath(filepath.Dir(j.Source.FileName), b.Context))
	if err != nil {
		return nil, err
	}
	dockerfile := filepath.Clean(resolvePath(dir, b.Dockerfile))
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return nil, buildError(j, b, "context", "directory not found: %s", dir)
	}
	if info, err := os.Stat(dockerfile); err != nil || info.IsDir() {
		return nil, buildError(j, b, "dockerfile", "file not found: %s. Create it, or set dockerfile", dockerfile)
	}
	root := files.repository(j.Source.FileName)
	if _, err := root.Resolve(dir); err != nil {
		return nil, buildError(j, b, "context", "cannot build %s: %w", dir, withAllowHint(err))
	}
	if _, err := root.Resolve(dockerfile); err != nil {
		return nil, buildError(j, b, "dockerfile", "cannot read %s: %w", dockerfile, withAllowHint(err))
	}
	secrets, env, err := buildSecrets(ctx, s, files, j, b)
	if err != nil {
		return nil, err
	}
	return &build{Build: b, job: j, dir: dir, dockerfile: dockerfile, root: root, secrets: secrets, env: env,
		imageName: b.Task}, nil
}

// buildImage runs a build, unless one of the earlier ones was the same, and exports its image.
func (p *Project) buildImage(ctx context.Context, b *build, earlier []*build, pushTo api.Cluster,
	exported builtImages) (builtImage, error) {
	i := builtImage{namespace: b.job.RootNamespace(), name: b.imageName}
	if same := slices.IndexFunc(earlier, b.sameAs); same >= 0 {
		b.tag = earlier[same].tag
		i.name = earlier[same].imageName
	} else if err := b.run(ctx, p.s, &p.inputs.Files); err != nil {
		return i, err
	}
	if b.baseName != "" {
		if _, err := runDocker(ctx, p.s, "tag", "--", b.tag, b.baseName); err != nil {
			return i, err
		}
	}
	err := i.export(ctx, p.s, b.tag, pushTo, exported)
	return i, err
}

// run runs 'docker build', and sets the tag.
func (b *build) run(ctx context.Context, s *cli.Session, files *Files) error {
	// The tag keeps the image in Docker's build cache. It is derived from the build options, so that concurrent builds
	// of different projects or branches don't export each other's images.
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %q", b.job.Name, buildOptions(b.Build, b.dir, b.dockerfile)))
	b.tag = fmt.Sprintf("cube-build/%s:%.6x", b.Task, sum)
	args := []string{"build", "--tag=" + b.tag}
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
	copied, err := b.root.CopyBuild(ctx, b.dir, b.dockerfile)
	if err != nil {
		return buildError(b.job, b.Build, "context", "%w", withAllowHint(err))
	}
	defer copied.Close()
	settings, err := copied.RemoveFunc(isSettingsFile) // The cluster's settings have the keys of the backup store.
	if err != nil {
		return buildError(b.job, b.Build, "context", "%w", err)
	}
	noteLeftOut := func() {
		s.LogStep(false, "leaving %s out of the build (to include a path, use -allow-read)",
			brief.List(copied.LeftOut, 3))
	}
	routine := s.Brief && len(copied.LeftOut) == 1 && filepath.Base(copied.LeftOut[0]) == ".git"
	if len(copied.LeftOut) > 0 && !routine {
		noteLeftOut()
	}
	warnAboutCopiedSecrets(s, b.root, b.job, b.Build, copied, files.secret)
	args = slices.Concat(args, b.secrets, buildOptions(b.Build, copied.Context, copied.Dockerfile))
	cmd, err := dockerCommand(ctx, s, args...)
	if err != nil {
		return err
	}
	cmd.Env = append(cmd.Env, b.env...)
	if err := b.follow(ctx, s, cmd); err != nil {
		if routine && ctx.Err() == nil {
			noteLeftOut()
		}
		if len(settings) > 0 && ctx.Err() == nil {
			s.LogStep(false, "a build never gets the cluster's settings: %s", brief.List(settings, 3))
		}
		return fmt.Errorf("'docker build' failed (%w): see its output above. Nothing was submitted%s", err,
			emulationAdvice(b.Platform))
	}
	return nil
}

// follow runs the command. A brief session only prints its output if it fails.
func (b *build) follow(ctx context.Context, s *cli.Session, cmd *exec.Cmd) error {
	held := &buildLog{s: s}
	var out io.Writer = held
	if !s.Brief {
		out = s.Stderr
	}
	masked := newMaskingWriter(out, b.SensitiveArgs) // Docker prints each instruction with its arguments expanded.
	cmd.Stdout, cmd.Stderr = masked, masked
	end := s.Begin(ctx, "Building "+b.title(), true)
	err := cmd.Run()
	masked.flush()
	end()
	if err != nil && ctx.Err() == nil {
		held.release(s.Stderr)
	}
	return err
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
	if s.Brief { // Otherwise, exportImage says what it does.
		defer s.Begin(ctx, "Reading the image from Docker", false)()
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
		return api.ErrorIn(api.CodeInvalid, *at, field.Err)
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
	ctx, stop := s.Interrupt(ctx)
	defer stop()
	for n, i := range images {
		same := func(o builtImage) bool { return o.archive == i.archive && o.name == i.name }
		if slices.ContainsFunc(images[:n], same) {
			continue
		}
		if err := p.pushImage(ctx, cluster, i); err != nil {
			return cmp.Or(interruption(ctx, p.s), err)
		}
	}
	return nil
}

func (p *Project) pushImage(ctx context.Context, cluster api.Cluster, i builtImage) error {
	name, title := i.describe()
	manifest, err := i.archive.Manifest(i.stored)
	if err != nil {
		return err
	}
	push := api.ImagePush{Namespace: string(i.namespace), Name: name, ImageManifest: manifest}
	smallArtifactOrSeed := i.localID == "" && push.Size() < api.MaxBlobChunk
	quiet := p.isCompose() && smallArtifactOrSeed // A Compose project has many of them.
	if !quiet {
		defer p.s.Begin(ctx, fmt.Sprintf("Pushing %s (%s)", title, api.ShortDigest(i.archive.Digest())), false)()
	}
	_, err = uploadImage(ctx, p.s, cluster, push, i.archive, quiet)
	return err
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
