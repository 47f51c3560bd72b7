package convert

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"cube/api"
)

// mount is an entry in a service's volumes list, in either short or long form.
type mount struct {
	source, target, kind, options string
	readOnly, noCopy              bool
}

// shortMount parses the short mount syntax: source:target:options or a bare target.
func shortMount(text string) mount {
	parts := fields(text)
	if len(parts) == 1 {
		return mount{target: parts[0]}
	}
	modes := strings.Split(strings.Join(parts[2:], ":"), ",")
	return mount{source: parts[0], target: parts[1], readOnly: slices.Contains(modes, "ro"),
		noCopy: slices.Contains(modes, "nocopy")}
}

// readMount parses a mount and reports any options that Cube does not support.
func (s *service) readMount(t *tree) mount {
	if !t.isMap() {
		return shortMount(t.text)
	}
	m := mount{source: t.get("source").scalar(), target: t.get("target").scalar(), kind: t.get("type").scalar(),
		readOnly: t.get("read_only").scalar() == "true"}
	for _, o := range t.entries {
		switch {
		case slices.Contains([]string{"type", "source", "target", "read_only", "bind", "consistency"}, o.key):
		case strings.HasPrefix(o.key, "x-"):
		case o.key == "tmpfs" && m.kind == "tmpfs":
			var options []string
			for _, option := range o.value.entries {
				value := option.value.text
				if option.key == "size" { // Shorten the unit, because the kernel accepts "64m" but not "64mb".
					value = strings.TrimRight(strings.ToLower(value), "bi")
				}
				options = append(options, option.key+"="+value)
			}
			m.options = strings.Join(options, ",")
		case len(o.value.entries) == 0:
			s.drop(o.line, "volumes."+short(o.key), "", "")
		default:
			for _, option := range o.value.entries {
				if option.key == "nocopy" {
					m.noCopy = option.value.text == "true"
				} else {
					s.drop(option.line, "volumes."+short(o.key+"."+option.key), "", "")
				}
			}
		}
	}
	return m
}

// nameVolumes names the declared volumes. Those with the same "name" are one volume in Docker.
func (c *compose) nameVolumes(declared *tree) {
	first := map[string]string{} // key by name in Docker
	for _, e := range declared.pairsOf() {
		if name := e.value.get("name").scalar(); name != "" {
			first[name] = cmp.Or(first[name], e.key)
			c.volumes[e.key] = c.volumeName(first[name])
		}
	}
}

// volumeName returns a volume's name in the task file. It keeps names such as db_data and db-data apart.
func (c *compose) volumeName(source string) string {
	if c.volumes[source] == "" {
		c.volumes[source] = c.volumeNames.unique(dnsLabel(source, "data"))
	}
	return c.volumes[source]
}

// isVolumeName reports whether the source of a mount is a name rather than a path.
func isVolumeName(source string) bool {
	return source != "" && source[0] != '.' && !strings.ContainsAny(source, "/~$\\")
}

// readVolumes converts mounts. Named volumes become node volumes. So do anonymous ones, because Compose fills them from
// the image and keeps their data. With replicas, that would take a node for each, so they get a sticky ephemeral disk.
// Bind mounts are dropped, because host directories must be declared in the node's configuration.
func (s *service) readVolumes(e entry) {
	for _, v := range e.value.items {
		m := s.readMount(v)
		if m.target == "" {
			s.drop(v.line, "volumes", "no container path is specified", "")
			continue
		}
		if m.noCopy {
			s.drop(v.line, "volumes.nocopy", "a new volume always gets the image's files", "")
		}
		written := m.source
		if source, ok := s.resolved(m.source); ok {
			m.source = source
		}
		destination := s.expand(m.target, v.line, false, 0)
		volume := m.kind == "" || m.kind == "volume"
		switch {
		case m.kind == "tmpfs":
			if m.options != "" {
				destination = append(destination, s.expand(":"+m.options, v.line, false, 0)...)
			}
			s.task.ensure("config", v.line).item("tmpfs", destination.String(), v.line).named(s.path + ".volumes")
		case isVolumeName(m.source) && volume:
			if written != m.source {
				s.warn(v.line, "volumes",
					"volume names cannot be variables, so the value "+short(m.source)+" is used",
					"")
			}
			m.source = s.volumeName(m.source)
			s.readNamed(v.line, m, destination.String())
		case m.source == "" && volume && !s.hasReplicas():
			m.source = s.volumeNames.unique(dnsLabel(s.task.label+"-"+path.Base(m.target), "data"))
			s.readNamed(v.line, m, destination.String())
		case m.source == "" && volume && s.task.find("ephemeral_disk") == nil:
			disk := s.task.ensure("ephemeral_disk", v.line).named(s.path + ".volumes")
			disk.attr("destination", cleanPath(destination.String()), v.line)
			disk.attr("sticky", "true", v.line)
			s.annotate(disk, v.line, "volumes", short(m.target)+" starts empty, without the image's files",
				"if the program needs them, remove this disk")
		default:
			s.notMounted(s.task, v.line, s.path+".volumes", m, addMount)
		}
	}
}

// readNamed adds a named volume to the task. In Compose, named volumes are writable by all services and instances.
func (s *service) readNamed(line int, m mount, destination string) {
	volume := s.addVolume(s.task, line, s.path+".volumes", m.source, destination)
	if volume == nil {
		return
	}
	if !m.readOnly {
		s.written = append(s.written, volume.label)
	}
	switch {
	case m.readOnly:
		volume.attr("read_only", "true", line)
	case s.mountCounts[m.source] > 1 || s.hasReplicas():
		volume.attr("access", `"multi-writer"`, line)
	}
}

func (s *service) hasReplicas() bool {
	replicas := s.body.get("deploy").get("replicas").scalar() + s.body.get("scale").scalar()
	return replicas != "" && replicas != "1"
}

// countMounts counts how many times each volume is mounted.
func (c *compose) countMounts(services *tree) {
	for _, e := range services.entries {
		for _, v := range e.value.get("volumes").itemsOf() {
			source := v.get("source").scalar()
			if source == "" {
				source = fields(v.text)[0]
			}
			if source, ok := c.resolved(source); ok && isVolumeName(source) {
				c.mountCounts[c.volumeName(source)]++
			}
		}
	}
}

// shareVolumes keeps a volume common to its services even if they became separate jobs. The first job that writes to
// it owns it, and the others refer to it by its full name.
func (c *compose) shareVolumes() {
	owners := map[string]*service{}
	// Prefer the job of the long-running services, since finished jobs are eventually purged.
	for _, kind := range []api.JobType{api.JobService, api.JobBatch} {
		for _, s := range c.services {
			for _, name := range s.written {
				if s.kind == kind && owners[name] == nil {
					owners[name] = s
				}
			}
		}
	}
	for _, s := range c.services {
		for _, v := range s.task.children {
			owner := owners[v.label]
			if v.key == "volume" && owner == nil {
				s.annotate(v, v.origin, "volumes", "no service writes to volume "+v.label+", so Cube doesn't create it",
					"remove read_only to get the image's files, or use 'cube volume create'")
			}
			if v.key != "volume" || owner == nil || owner.job == s.job {
				continue
			}
			name := (&api.Job{Name: owner.job}).OwnVolume(v.label)
			if s.kind.EveryNode() {
				s.warn(v.origin, "volumes", "volume "+v.label+" is not shared with job "+owner.job+
					", because this service runs on every node", "add a directory to the nodes' configuration")
			} else {
				v.attr("source", quote(name), v.origin)
			}
		}
	}
}
