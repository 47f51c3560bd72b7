package convert

import (
	"cmp"
	"slices"
	"strings"

	"cube/api"
)

// compose converts one Compose file.
type compose struct {
	conversion
	variables   map[string]*composeVariable
	order       []*composeVariable // in source order
	dotEnv      map[string]string  // the values in .env
	services    []*service
	unlimited   []string          // tasks without a memory limit
	mountCounts map[string]int    // number of mounts per volume, by its name in the task file
	volumes     map[string]string // names in the task file by name in the Compose file
	volumeNames nameSet
	secrets     *tree // the top-level definitions
}

// service holds the state for converting a Compose service to a task.
type service struct {
	*compose
	name      string
	path      string // path in the source (services.NAME), for findings
	body      *tree
	job       string
	task      *node
	ports     []port
	kind      api.JobType
	fileEnv   map[string]string // the values in the service's env files
	written   []string          // the named volumes that the service writes to
	addressed bool              // true if the address of this service was found in another one
}

// Compose converts a Compose file. Its services become the tasks of one job, except for one-shot and global services,
// which need a different job type and get their own jobs. Compose variables become task file variables, anchors and
// merge keys are resolved, and extensions (x-) are ignored. If the file cannot be converted, the error has CodeInvalid.
func Compose(src []byte, o Options) (*Result, error) {
	root, second, err := readYAML(src, o.FileName)
	if err != nil {
		return nil, err
	}
	services := root.get("services")
	if !root.isMap() || services == nil || !services.isMap() || len(services.entries) == 0 {
		return nil, api.Errorf(api.CodeInvalid, "%s: not a Compose file: it defines no services", o.FileName)
	}
	c := &compose{conversion: newConversion(o), variables: map[string]*composeVariable{}, mountCounts: map[string]int{},
		dotEnv: map[string]string{}, volumes: map[string]string{}, volumeNames: nameSet{}}
	c.secrets = root.get("secrets")
	c.readDotEnv()
	c.warnAboutOverride()
	services.scalars(func(t *tree) { c.collectDefaults(t.text, t.line, 0) })
	c.readTopLevel(root)
	if second > 0 {
		c.drop(second, "document", "only the first document in the file is converted", useConfig)
	}
	c.readServices(root, services)
	return c.finish(c.declare())
}

// Without these flags, Compose would copy the passwords from .env and the env files into its output.
const useConfig = "convert the output of 'docker compose config --no-interpolate --no-env-resolution'"

// readTopLevel reads everything except the services.
func (c *compose) readTopLevel(root *tree) {
	for _, e := range root.entries {
		switch {
		case slices.Contains([]string{"services", "name", "version"}, e.key) || strings.HasPrefix(e.key, "x-"):
		case e.key == "include":
			c.drop(e.line, "include", "external files are not read", useConfig)
		case e.key == "secrets":
			for _, secret := range e.value.entries {
				c.adviseOnSecret(secret)
			}
		case e.key == "networks" || e.key == "configs":
			why, advice := "Cube does not support networks", "all tasks can reach each other by name"
			if e.key != "networks" {
				why, advice = "", unsupported()[e.key]
			}
			for _, inner := range e.value.entries {
				c.drop(inner.line, e.key+"."+short(inner.key), why, advice)
			}
		case e.key == "volumes":
			for _, volume := range e.value.entries {
				for _, o := range volume.value.entries {
					local := o.key == "driver" && o.value.text == "local"
					if o.key == "external" {
						if !o.value.isDefault() {
							c.drop(o.line, "volumes."+short(volume.key)+".external",
								"the task starts without the data in Docker's volume", keepData)
						}
					} else if !local && o.key != "name" && o.key != "labels" && !strings.HasPrefix(o.key, "x-") {
						c.drop(o.line, "volumes."+short(volume.key+"."+o.key), "Cube only supports node-local volumes",
							"")
					}
				}
			}
		default:
			c.drop(e.line, short(e.key), "unknown key", "")
		}
	}
}

func (c *compose) readServices(root, services *tree) {
	jobName := cmp.Or(c.Name, "app")
	if t := root.get("name"); t != nil {
		if s, ok := c.constant(t, "name"); ok {
			jobName = s
		}
	}
	jobs, tasks := nameSet{}, nameSet{}
	jobName = jobs.unique(projectName(jobName))
	job := &node{key: "job", label: jobName, origin: root.line, isBlock: true, what: "name"}
	finished := oneShotServices(services)
	c.nameVolumes(root.get("volumes"))
	c.countMounts(services)
	for _, e := range services.entries {
		path := "services." + short(e.key)
		if !e.value.isMap() {
			c.drop(e.line, path, "the service is empty", "")
			continue
		}
		name := tasks.unique(dnsLabel(e.key, "task"))
		if name != e.key {
			c.warn(e.line, path, "renamed to "+name, validNames)
		}
		s := &service{compose: c, name: e.key, path: path, body: e.value, kind: jobType(e.value, finished[e.key]),
			fileEnv: map[string]string{}}
		s.task = &node{key: "task", label: name, origin: e.line, isBlock: true, what: path}
		c.services = append(c.services, s)
		if s.kind == api.JobService {
			s.job = jobName
			job.children = append(job.children, s.task)
			continue
		}
		s.job = jobs.unique(dnsLabel(jobName+"-"+name, name))
		own := c.draft.block("job", s.job, e.line).named(path)
		own.attr("type", quote(string(s.kind)), e.line)
		own.children = append(own.children, s.task)
		if s.kind == api.JobSystem {
			own.note("This service runs on every node, so it needs a separate job.")
		} else {
			own.note("This service runs to completion, so it needs a separate job.")
		}
	}
	if len(job.children) > 0 {
		c.draft.children = append([]*node{job}, c.draft.children...)
	}
	for _, s := range c.services {
		s.read()
	}
	for _, s := range c.services {
		s.findHostNames() // This can add ports to other services, so it must run before writePorts.
	}
	if c.Routes {
		c.routeWebPorts(jobName)
	}
	for _, s := range c.services {
		s.ensureReachable()
		s.writePorts()
	}
	c.shareVolumes()
	if len(c.unlimited) > 0 {
		c.warn(services.line, "services", "no memory limit for "+strings.Join(c.unlimited, ", ")+
			": Cube's default is 512 MiB, and containers that exceed it are killed", "set resources { memory = ... }")
	}
}

// warn records a finding for the given service key.
func (s *service) warn(line int, key, why, advice string) {
	s.compose.warn(line, s.path+"."+key, why, advice)
}

// drop records that a key was not converted.
func (s *service) drop(line int, key, why, advice string) {
	s.compose.drop(line, s.path+"."+key, why, advice)
}

// annotate records a finding that needs the user's attention and adds it to the task file as a comment.
func (s *service) annotate(n *node, line int, key, why, advice string) {
	s.compose.annotate(n, line, s.path+"."+key, why, advice)
}
