package convert

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"

	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/api"
	"cube/jobspec/shell"
)

// assumedPort is for a program that only learns its port from PORT. It is also the most common fixed port.
const assumedPort = 8080

// Dockerfile writes a task file that builds a Dockerfile and serves the result, with PostgreSQL if the project uses
// it. inspect returns what is known about the base image.
func Dockerfile(src []byte, o Options, inspect func(image string) Image) (*Result, error) {
	c := conversion{Options: o, draft: &node{isBlock: true}}
	name := projectName(o.Name)
	task := &node{key: "task", label: name, origin: 1, isBlock: true}
	task.attr("count", "1", 1)
	c.declareHost(name)
	env := c.writeEnvFile(task)

	d := readDockerfile(string(src), "", env)
	if d.last.base == "" {
		return nil, api.Errorf(api.CodeInvalid, "%s: no FROM instruction names a base image", o.FileName)
	}
	var base Image
	if d.last.base != "scratch" {
		base = inspect(d.last.base)
	}
	values := c.writeBuildArguments(c.writeBuild(task, d), d, env)

	to := d.last.port(base, env)
	port := task.block("port", "http", 1)
	if to == 0 {
		to = assumedPort
		c.annotate(port, 1, "EXPOSE", "no port found, so the program must listen on $PORT, which is 8080",
			`for another port, change "to" and PORT. For no port, remove the port, route and check blocks`)
	}
	port.attr("to", strconv.Itoa(to), 1)
	task.pairs("env", []pair{{"PORT", quote(strconv.Itoa(to)), 1}}, 1)
	task.block("route", "main", 1).attr("host", "local.host", 1)
	c.allowHost(task, allowedHost, ".", env)
	writeChecks(task, d.last.healthcheck)

	resources := task.block("resources", "", 1)
	resources.note("In MiB. Cube reserves memory, and kills an instance that uses more than memory_max.")
	resources.attr("memory", "256", 1)
	resources.attr("memory_max", "1024", 1)
	writeVolumes(task, slices.Concat(d.last.volumes, base.Volumes))

	use := c.findPostgres(env)
	if use == nil {
		if task.find("volume") != nil {
			offerFailover(task)
		}
		c.draft.children = append(c.draft.children, task)
		return c.finish(values)
	}
	task.label = "web"
	job := c.draft.block("job", name, 1)
	job.children = append(job.children, task)
	c.writePostgres(job, task, use)
	offerFailover(job)
	result, err := c.finish(values)
	if err != nil {
		return nil, err
	}
	result.Password = postgresSecret
	return result, nil
}

// offerFailover only writes a comment, because the key is the user's consent to a loss.
func offerFailover(job *node) {
	job.footer = []string{
		"With three machines and a backup store, the next line lets Cube recover this job when its machine dies.",
		"It is your consent to lose what no backup or standby has. See 'cube docs failover'.",
		"failover {}",
	}
}

func (c *conversion) writeBuild(task *node, d *dockerfile) *node {
	build := task.block("build", "", 1)
	if c.Dir != "" && c.Dir != "." {
		build.attr("context", quote(c.Dir), 1)
	}
	if name := path.Base(c.FileName); name != "Dockerfile" {
		build.attr("dockerfile", quote(name), 1)
	}
	if d.ssh {
		build.attr("ssh", "true", 1)
	}
	for _, id := range d.secrets {
		build.block("secret", id, 1).
			note(`The value comes from .env, or from CUBE_VAR_ and the name. For a file, set file = "PATH".`)
	}
	return build
}

// writeBuildArguments passes values of .env to the build, which can't read that file. A front end's settings are passed
// even without an ARG, so that adding one is enough. It returns made-up values for the variables that it declares.
func (c *conversion) writeBuildArguments(build *node, d *dockerfile, env map[string]string) map[string]string {
	// The tools that build front ends put variables with these prefixes into the pages.
	public := regexp.MustCompile(`^(VITE|(NEXT_|NUXT_|EXPO_)?PUBLIC|(REACT|VUE|NG)_APP|NUXT_ENV|GATSBY)_`)
	values := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		arg, declared := d.arguments[name]
		isPublic := public.MatchString(name)
		if !declared && !isPublic {
			continue
		}
		if !hclsyntax.ValidIdentifier(name) {
			c.drop(1, "ARG "+name, "a variable can't have this name", "set it in the args of the build block")
			continue
		}
		if arg.hasDefault {
			c.warn(1, "ARG "+name, "the value in .env replaces the default", "to keep that, remove it from the build's args")
		}
		if !isPublic {
			c.warn(1, "ARG "+name, "the build gets the value from .env, and the image may keep it",
				"for a password, use RUN --mount=type=secret instead")
		} else if !arg.inStage {
			c.warn(1, name, "no ARG takes this value of .env, so a front end is built without it",
				"add the line 'ARG "+name+"' to the stage that builds it")
		}
		c.draft.block("variable", name, 1).attr("env_file", quote(path.Join(c.Dir, dotEnv)), 1)
		build.pairs("args", []pair{{name, "var." + name, 1}}, 1)
		values[name] = "value"
	}
	return values
}

// writeEnvFile makes the task read .env if there is one, and returns its values.
func (c *conversion) writeEnvFile(task *node) map[string]string {
	env := map[string]string{}
	text, err := c.readFile(dotEnv)
	if errors.Is(err, fs.ErrNotExist) {
		task.ensure("env", 1).note(`Keep passwords in a file named .env, and add env_file = ".env" above this block.`)
		return env
	}
	if err != nil {
		c.drop(1, dotEnv, err.Error(), "")
		return env
	}
	// Running the task file reports syntax errors.
	_, _ = shell.ParseEnvFile(text, env, func(name string) (string, bool) { return env[name], true })
	task.attr("env_file", quote(path.Join(c.Dir, dotEnv)), 1).
		note("Cube encrypts these values and never shows them. With -namespace staging, .env.staging takes their place.")
	c.noteIfOutside(dotEnv)
	return env
}

// writeChecks doesn't guess an HTTP path, because many healthy programs answer / with 401 or 404.
func writeChecks(task *node, healthcheck []string) {
	add := func(name, kind string) *node {
		check := task.block("check", name, 1)
		check.attr("type", quote(kind), 1)
		check.attr("start_period", `"1m"`, 1)
		return check
	}
	ready := add("ready", "tcp")
	ready.note("An instance gets requests once this check passes.")
	ready.note(`To check a page, set type = "http", path = "/health" and headers = { Host = local.host }.`)
	if len(healthcheck) > 0 {
		check := add("healthcheck", "exec")
		check.attr("timeout", `"10s"`, 1)
		for _, word := range healthcheck {
			check.item("command", quote(word), 1)
		}
	}
}

func writeVolumes(task *node, paths []string) {
	for i := range paths {
		paths[i] = path.Join("/", paths[i])
	}
	slices.Sort(paths)
	names := nameSet{}
	for _, dir := range slices.Compact(paths) {
		if dir == "/tmp" || dir == "/run" { // These hold no data, and a volume would tie the task to one node.
			task.block("ephemeral_disk", "", 1).attr("destination", quote(dir), 1)
			continue
		}
		volume := task.block("volume", names.unique(dnsLabel(path.Base(dir), "data")), 1)
		volume.note("The image declares this VOLUME. Its data survives updates, and keeps the instance on its node.")
		volume.attr("source", quote(volume.label), 1)
		volume.attr("destination", quote(dir), 1)
	}
}
