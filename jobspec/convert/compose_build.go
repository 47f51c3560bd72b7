package convert

import (
	"cmp"
	"strings"
)

// readImage converts build and image. If a service has both, image only names the result of the build.
func (s *service) readImage() {
	image := s.body.get("image")
	if builder := s.builder(); builder != nil && s.readBuild(builder.body.get("build")) {
		if image.scalar() != "" {
			s.warn(image.line, "image", "Cube builds this image and keeps it in the cluster, so its name is not used",
				"to pull it instead, replace the build block with the image")
		}
		return
	}
	for _, e := range s.body.entries {
		if e.key == "image" && e.value.isScalar() {
			s.copy("image")(e)
			return
		}
	}
	if s.body.get("provider") == nil {
		image := s.task.attr("image", placeholder(s.jobName(), s.name), s.task.origin)
		s.annotate(image, s.task.origin, "image", "no image is specified", writeImage)
	}
}

// builder returns the service that builds the image of s, or nil. A worker often names the image that another service
// builds, and no registry has that image.
func (s *service) builder() *service {
	builds := func(o *service) bool {
		b := o.body.get("build")
		return b != nil && (b.isScalar() || b.isMap())
	}
	if builds(s) {
		return s
	}
	for _, o := range s.services {
		if image := s.body.get("image").scalar(); image != "" && builds(o) && o.body.get("image").scalar() == image {
			return o
		}
	}
	return nil
}

// readBuild writes the build block. It returns false if Cube can't build the image.
func (s *service) readBuild(t *tree) bool {
	context := cmp.Or(t.text, t.get("context").scalar(), ".")
	if current, _ := s.resolved(context); strings.Contains(current, "://") || strings.HasPrefix(current, "git@") {
		s.drop(t.line, "build", "Cube only builds local directories", "clone the repository, and add a build block")
		return false
	}
	if t.get("dockerfile_inline") != nil {
		s.drop(t.line, "build", "dockerfile_inline is not supported", "write a Dockerfile, and add a build block")
		return false
	}
	b := s.task.block("build", "", t.line).named(s.path + ".build")
	b.attr("context", s.fromTaskFile(context, t.line), t.line)
	if platform := s.body.get("platform"); platform.scalar() != "" {
		b.attr("platform", s.text(platform, false).String(), platform.line)
	}
	for _, o := range t.entries {
		switch {
		case o.key == "context" || strings.HasPrefix(o.key, "x-") || o.value.isNull() || o.value.isDefault():
		case (o.key == "dockerfile" || o.key == "target") && o.value.isScalar():
			b.attr(o.key, s.text(o.value, false).String(), o.line)
		case o.key == "platforms" && len(o.value.items) == 1:
			b.attr("platform", s.text(o.value.items[0], false).String(), o.line)
		case o.key == "args" && !o.value.isScalar():
			b.pairs("args", s.assignments(o.value, "build.args", false), o.line)
		case o.key == "secrets":
			s.readBuildSecrets(b, o.value)
		case o.key == "ssh" && len(o.value.items) == 1 && o.value.items[0].text == "default":
			b.attr("ssh", "true", o.line)
		default:
			s.drop(o.line, "build."+short(o.key), "", "if the build needs it, push the image and set image instead")
		}
	}
	return true
}

func (s *service) readBuildSecrets(build *node, list *tree) {
	for _, item := range list.items {
		source := cmp.Or(item.get("source").scalar(), item.text)
		b := build.block("secret", cmp.Or(item.get("target").scalar(), source), item.line)
		if file := s.secrets.get(source).get("file").scalar(); file != "" {
			b.attr("file", s.fromTaskFile(file, item.line), item.line)
		} else if name := s.secrets.get(source).get("environment").scalar(); name != "" {
			b.attr("env", quote(name), item.line)
		}
	}
}
