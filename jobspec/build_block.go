package jobspec

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"cube/api"
)

// maxBuildBytes limits the size of a build block's values, which are stored with the job.
const maxBuildBytes = 8 << 10

// readBuild reads the build block. It must be called after the driver and the image have been read. The task gets an
// image name without a digest. The server adds the digest when the job is submitted.
func (p *parser) readBuild(b *body, j *api.Job, t *api.Task) {
	b.singleBlock("build", func(r *body) {
		build := api.Build{Task: t.Name, Context: ".", Dockerfile: "Dockerfile"}
		r.text("context", &build.Context)
		r.text("dockerfile", &build.Dockerfile)
		r.text("target", &build.Target)
		r.text("platform", &build.Platform)
		r.hideIn(&build.SensitiveArgs, "")
		r.stringMap("args", &build.Args, hideSensitive)
		r.boolean("ssh", &build.SSH)
		r.boolean("pull", &build.Pull)
		r.boolean("no_cache", &build.NoCache)
		r.each("secret", 1, func(s *body) { build.Secrets = append(build.Secrets, readBuildSecret(s)) })
		r.finish()
		if r.hasErrors() || p.collector != nil {
			return
		}
		switch {
		case b.attr("image") != nil:
			p.addf(r.block.DefRange(), "a task cannot have both an image and a build block; remove one of them")
		case api.TraitsOf(t.Driver).Program:
			p.addf(r.block.DefRange(), "build is not supported by the %s driver, which does not run images", t.Driver)
		default:
			p.checkBuild(r, build)
		}
		build.Context, build.Dockerfile = path.Clean(build.Context), path.Clean(build.Dockerfile)
		t.Image = api.ClusterImagePrefix + t.Name
		p.builds[j] = append(p.builds[j], build)
	})
}

func readBuildSecret(r *body) api.BuildSecret {
	secret := api.BuildSecret{ID: r.block.Labels[0]}
	r.text("env", &secret.Env)
	r.text("file", &secret.File)
	if secret.Env == "" && secret.File == "" {
		secret.Env = strings.NewReplacer("-", "_", ".", "_").Replace(secret.ID)
	}
	return secret
}

func (p *parser) checkBuild(r *body, build api.Build) {
	at := func(key, format string, args ...any) {
		rng, _ := r.locate([]string{key})
		p.addf(rng, format, args...)
	}
	if build.Context == "" {
		at("context", "context must not be empty; remove it to use the task file's directory")
	}
	if build.Dockerfile == "" {
		at("dockerfile", "dockerfile must not be empty; remove it to use the default")
	}
	if build.Platform != "" && !regexp.MustCompile(`^linux/[a-z0-9_]+(/v[0-9.]+)?$`).MatchString(build.Platform) {
		at("platform", "invalid platform %.40q: use a platform such as linux/amd64 or linux/arm64", build.Platform)
	}
	size := len(build.Context) + len(build.Dockerfile) + len(build.Target) + len(build.Platform)
	validName := regexp.MustCompile(`^[\w.-]+$`)
	for _, name := range slices.Sorted(maps.Keys(build.Args)) {
		size += len(name) + len(build.Args[name])
		if !validName.MatchString(name) {
			at("args", "invalid build argument name %.40q: use letters, digits and underscores", name)
		}
	}
	for _, secret := range build.Secrets {
		size += int(api.StoredSize(secret))
		if size > maxBuildBytes {
			continue // This is reported below.
		}
		block := fmt.Sprintf("secret %q", secret.ID)
		switch {
		case !validName.MatchString(secret.ID):
			at(block, "invalid build secret ID %.40q: use letters, digits and underscores", secret.ID)
		case secret.Env != "" && secret.File != "":
			at(block, "a build secret cannot have both env and file; remove one of them")
		}
	}
	if size > maxBuildBytes {
		p.addf(r.block.DefRange(), "the values in a build block must not exceed %d bytes in total", maxBuildBytes)
	}
}
