package convert

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"cube/api"
)

func (s *service) writeImage() {
	s.writePlatform()
	if builder := s.builder(); builder != nil {
		builder.writeBuild(s.task)
		s.out.Bases[s.task.label] = builder.findBases()
		return
	}
	s.set(s.task, "image", quote(s.spec.Image), "image")
	switch policy := cmp.Or(s.spec.PullPolicy, types.PullPolicyMissing); policy {
	case types.PullPolicyMissing:
	case types.PullPolicyAlways:
		s.set(s.task, "pull", quote(policy), "pull_policy")
	case types.PullPolicyNever, types.PullPolicyBuild: // With nothing to build, Compose takes the local image.
		s.set(s.task, "pull", quote(api.PullNever), "pull_policy")
	default:
		s.refuse(s.key+".pull_policy", "must be missing, always, never or build, got %s", short(policy))
	}
}

func (s *service) writePlatform() {
	system, rest, _ := strings.Cut(s.spec.Platform, "/")
	architecture, _, _ := strings.Cut(rest, "/")
	if system != "" && system != "linux" {
		s.refuse(s.key+".platform", "must be a Linux platform, such as linux/amd64")
	} else if architecture != "" {
		aliases := map[string]string{"x86_64": "amd64", "aarch64": "arm64"}
		b := s.add("constraint", "", "platform")
		b.attr("attribute", `"attr.cpu.arch"`, 0)
		b.attr("value", quote(cmp.Or(aliases[architecture], architecture)), 0)
	}
}

// builder returns the service that builds the image of s, or nil. Several services often share an image that only one
// of them builds. That image is in no registry.
func (s *service) builder() *service {
	tag, _ := api.SplitPin(s.spec.Image)
	if tag != "" && s.spec.PullPolicy == types.PullPolicyAlways {
		return nil
	}
	for _, o := range append([]*service{s}, s.services...) {
		if !o.builds() {
			continue
		}
		built, _ := api.SplitPin(o.spec.Image)
		sameImage := tag != "" && built == tag
		if o == s || sameImage {
			return o
		}
	}
	return nil
}

// builds reports whether the service builds its image. If a service has both image and build, but its Dockerfile is
// missing, it pulls the image. This happens if the user has downloaded a Compose file without the source code.
func (s *service) builds() bool {
	b := s.spec.Build
	switch {
	case b == nil:
		return false
	case s.spec.Image == "", s.spec.PullPolicy == types.PullPolicyBuild:
		return true
	case s.spec.PullPolicy == types.PullPolicyAlways:
		return false
	}
	return filepath.IsAbs(b.Dockerfile) || s.project.Exists(filepath.Join(b.Context, b.Dockerfile))
}

// BaseImage is an image that a project builds, and that another of its builds uses.
type BaseImage struct {
	Task string // whose build block makes it
	Name string // in Docker
}

// builtName returns the name that Compose gives the result of the service's build.
func (s *service) builtName() string {
	tag, _ := api.SplitPin(s.spec.Image)
	return api.CanonicalImage(cmp.Or(tag, s.project.Name+"-"+s.spec.Name))
}

// findBases returns the results of other builds that the service's Dockerfile names. Its own name means the published
// image, as in a service that adds a module to nginx.
func (s *service) findBases() (bases []BaseImage) {
	b := s.spec.Build
	file := b.Dockerfile
	if !filepath.IsAbs(file) {
		file = filepath.Join(b.Context, file)
	}
	text, err := s.project.ReadFile(file)
	if err != nil {
		return nil // The build reports it.
	}
	args := b.Args.ToMapping()
	for name, value := range args {
		args[name] = s.project.Hidden.Reveal(value)
	}
	for _, image := range readDockerfile(text, b.Target, args).images {
		name := api.CanonicalImage(image)
		i := slices.IndexFunc(s.services, func(o *service) bool { return o.builtName() == name && o.builds() })
		if i >= 0 && name != s.builtName() {
			bases = append(bases, BaseImage{Task: s.services[i].task.label, Name: name})
		}
	}
	return bases
}

func (s *service) writeBuild(task *node) {
	b := s.spec.Build
	block := task.block("build", "", 0).named(s.key + ".build")
	if !filepath.IsAbs(b.Context) {
		s.refuse(block.what, "Cube only builds local directories: clone the repository, and use its path")
	}
	if context := s.localPath(b.Context); context != `"."` {
		s.set(block, "context", context, "build.context")
	}
	if b.Dockerfile != "Dockerfile" {
		s.set(block, "dockerfile", quote(filepath.ToSlash(b.Dockerfile)), "build.dockerfile")
	}
	s.set(block, "target", quote(b.Target), "build.target")
	// If there are several platforms, set none. Cube then builds for one that the nodes can run.
	if len(b.Platforms) == 1 {
		s.set(block, "platform", quote(b.Platforms[0]), "build.platforms")
	}
	s.set(block, "platform", quote(s.spec.Platform), "platform")
	s.setMap(block, "args", b.Args.ToMapping(), "build.args")
	if b.Pull {
		s.set(block, "pull", "true", "build.pull")
	}
	if b.NoCache {
		s.set(block, "no_cache", "true", "build.no_cache")
	}
	for _, key := range b.SSH {
		if key.ID != "default" || key.Path != "" {
			s.refuse(block.what+".ssh", "only default is supported: add the key to your SSH agent")
		}
		s.set(block, "ssh", "true", "build.ssh")
	}
	for _, use := range b.Secrets {
		source := s.project.Secrets[use.Source]
		secret := block.block("secret", cmp.Or(use.Target, use.Source), 0).named(block.what + ".secrets")
		if source.File != "" {
			secret.attr("file", s.localPath(source.File), 0)
		} else {
			secret.attr("env", quote(source.Environment), 0)
		}
	}
}
