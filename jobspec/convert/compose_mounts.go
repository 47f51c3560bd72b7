package convert

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"cube/api"
)

// serviceMount is an entry in a service's volumes.
type serviceMount struct {
	types.ServiceVolumeConfig
	user  *service
	owner *service // differs from user with volumes_from
}

func (m serviceMount) inProject() bool {
	return m.Type == types.VolumeTypeBind && !m.user.project.HostPaths[m.Source]
}

// writeMounts looks at all services at once, because they share what they mount from the same place.
func (c *compose) writeMounts() {
	var all []serviceMount
	inherited := map[*service][]serviceMount{}
	for _, s := range c.services {
		all = append(all, s.mounts(inherited)...)
	}
	const maxMounts = 2000 // Each is compared with all others.
	if len(all) > maxMounts {
		c.refuse("services", "a project may have at most %d mounts, got %d", maxMounts, len(all))
		return
	}
	for _, m := range all {
		s := m.user
		switch {
		case m.inProject():
			s.writeProjectMount(m, all)
		case m.Type == types.VolumeTypeBind:
			s.hostPaths = append(s.hostPaths, m)
			s.writeHostPath(m)
		case m.Type == types.VolumeTypeVolume:
			s.writeDockerVolume(m, all)
		case m.Type == types.VolumeTypeTmpfs:
			s.writeTmpfs(m)
		default:
			c.refuse(s.key+".volumes", "type %s is not supported: use bind, volume or tmpfs", m.Type)
		}
	}
	c.writeAccessModes()
	for _, s := range c.services {
		for _, target := range sortedKeys(s.backups) {
			c.refuse(s.key+"."+extensionKey+".backups",
				"%s is not the target of a volume or a writable project directory: add it to volumes", short(target))
		}
	}
}

// mounts returns the service's mounts, including those from volumes_from.
func (s *service) mounts(known map[*service][]serviceMount) []serviceMount {
	out, done := known[s]
	if done {
		return out
	}
	for _, v := range s.spec.Volumes {
		out = append(out, serviceMount{v, s, s})
	}
	known[s] = out // This ends a cycle, which the job's validation refuses.
	for _, from := range s.spec.VolumesFrom {
		name, mode, _ := strings.Cut(from, ":")
		other := s.service(name)
		if other == nil || len(other.mounts(known)) == 0 {
			s.refuse(s.key+".volumes_from", "%s must be a service that lists its volumes", short(from))
			continue
		}
		for _, m := range other.mounts(known) {
			m.user = s
			m.ReadOnly = m.ReadOnly || mode == "ro"
			taken := slices.ContainsFunc(out, func(o serviceMount) bool { return o.Target == m.Target })
			if !taken && m.Type != types.VolumeTypeTmpfs {
				out = append(out, m)
			}
		}
	}
	known[s] = out
	return out
}

// writeProjectMount makes a volume of each outermost path that a service writes to. Other files become artifacts.
func (s *service) writeProjectMount(m serviceMount, all []serviceMount) {
	exists := s.project.Exists(m.Source)
	root := writtenRoot(m.Source, all)
	// A protected path is inside a volume, but no service can write to it. It becomes an artifact, because the volume's
	// copy may be outdated.
	protected := root != "" && !isWritten(m.Source, all)
	createsPath := m.Bind != nil && bool(m.Bind.CreateHostPath)
	mayBeMissing := !m.ReadOnly || (createsPath && !protected)
	if !exists && !mayBeMissing {
		s.refuse(s.key+".volumes", "%s does not exist", s.relative(m.Source))
	}
	if m.Bind != nil && !slices.Contains([]string{"", "private", "rprivate"}, m.Bind.Propagation) {
		s.refuse(s.key+".volumes", "propagation only works with an absolute path")
	}
	s.refuseSplit(m, all)
	if root != "" && !protected {
		s.addProjectVolume(m, root)
		return
	}
	nested := s.addInnerVolumes(m, all)
	if exists {
		b := s.add("artifact", s.task.freeLabel("artifact", dnsLabel(s.relative(m.Source), "project")), "volumes")
		b.attr("source", s.localPath(m.Source), 0)
		b.attr("destination", quote(m.Target), 0)
	} else if !nested {
		s.addProjectVolume(m, m.Source)
	}
}

// refuseSplit refuses to copy files that the project also uses in place.
func (s *service) refuseSplit(m serviceMount, all []serviceMount) {
	for _, o := range all {
		inPlace := o.Type == types.VolumeTypeBind && !o.inProject() && below(s.project.WorkingDir, o.Source) != ""
		bothReadOnly := o.ReadOnly && m.ReadOnly
		if !inPlace || bothReadOnly {
			continue
		}
		inside := below(m.Source, o.Source)
		covered := slices.ContainsFunc(all, func(c serviceMount) bool {
			return c.user == s && c.Source == o.Source && c.Target == path.Join(m.Target, inside)
		})
		copiesInner := inside != "" && !covered
		if below(o.Source, m.Source) != "" || copiesInner {
			s.refuse(s.key+".volumes", "./%s would be a copy, but service %s uses %s in place: write an absolute path here too", s.relative(m.Source), o.user.spec.Name, o.Source)
		}
	}
}

// writesToProject reports whether m is a writable mount of a path in the project.
func (m serviceMount) writesToProject() bool { return m.inProject() && !m.ReadOnly }

// writtenRoot returns the outermost writable mount's source that contains a file, or "".
func writtenRoot(file string, all []serviceMount) (root string) {
	for _, m := range all {
		if m.writesToProject() && below(m.Source, cmp.Or(root, file)) != "" {
			root = m.Source
		}
	}
	return root
}

// isWritten reports whether a service can write to a path or below it. A service can't if it mounts the path again,
// read-only and in the same place.
func isWritten(file string, all []serviceMount) bool {
	return slices.ContainsFunc(all, func(w serviceMount) bool {
		if !w.writesToProject() {
			return false
		}
		if below(file, w.Source) != "" {
			return true
		}
		way := below(w.Source, file)
		protects := func(r serviceMount) bool {
			if r.user != w.user || !r.ReadOnly {
				return false
			}
			rest := below(r.Source, file)
			samePlace := rest != "" && path.Join(r.Target, rest) == path.Join(w.Target, way)
			return samePlace && len(r.Target) > len(w.Target)
		}
		return way != "" && !slices.ContainsFunc(all, protects)
	})
}

// addInnerVolumes lets a read-only mount show what services write below it. It reports whether there is any such path.
func (s *service) addInnerVolumes(outer serviceMount, all []serviceMount) bool {
	seen := map[string]bool{}
	for _, m := range all {
		way := below(outer.Source, m.Source)
		if way == "" || seen[way] || writtenRoot(m.Source, all) != m.Source {
			continue
		}
		seen[way] = true
		inner := outer
		inner.Source, inner.Target = m.Source, path.Join(outer.Target, way)
		coversInner := func(o serviceMount) bool {
			return o.user == s && len(o.Target) > len(outer.Target) && below(o.Target, inner.Target) != ""
		}
		if !slices.ContainsFunc(all, coversInner) {
			s.addProjectVolume(inner, inner.Source)
		}
	}
	return len(seen) > 0
}

func (s *service) addProjectVolume(m serviceMount, root string) {
	name := "project-" + strings.ReplaceAll(s.relative(root), "..", "up")
	b := s.addVolume(m, s.claim("volume", name, "./"+s.relative(root), s.key+".volumes"))
	b.attr("seed", s.localPath(root), 0)
	if subpath := below(root, m.Source); subpath != "." {
		b.attr("subpath", quote(subpath), 0)
	}
}

// below returns the path of file relative to dir, or "" if dir doesn't contain the file.
func below(dir, file string) string {
	if rel, err := filepath.Rel(dir, file); err == nil && filepath.IsLocal(rel) {
		return filepath.ToSlash(rel)
	}
	return ""
}

func (s *service) writeHostPath(m serviceMount) {
	s.config().item("host_paths", quote(m.bind()), 0).named(s.key + ".volumes")
}

// bind returns the mount as an entry of host_paths.
func (m serviceMount) bind() string {
	var options []string
	if m.ReadOnly {
		options = append(options, "ro")
	}
	if m.Bind != nil {
		options = append(options, strings.Fields(m.Bind.SELinux+" "+m.Bind.Propagation)...)
	}
	return strings.TrimSuffix(path.Clean(m.Source)+":"+m.Target+":"+strings.Join(options, ","), ":")
}

func (s *service) writeTmpfs(m serviceMount) {
	var options []string
	if m.ReadOnly {
		options = append(options, "ro")
	}
	if m.Tmpfs != nil && m.Tmpfs.Size > 0 {
		options = append(options, fmt.Sprintf("size=%d", m.Tmpfs.Size))
	}
	if m.Tmpfs != nil && m.Tmpfs.Mode > 0 {
		options = append(options, fmt.Sprintf("mode=%o", m.Tmpfs.Mode))
	}
	s.config().item("tmpfs", quote(strings.TrimSuffix(m.Target+":"+strings.Join(options, ","), ":")), 0)
}

// perInstance reports whether m is an anonymous volume that gives each replica its own directory. It doesn't if
// another service also mounts the volume, or if the volume has backups.
func (m serviceMount) perInstance(all []serviceMount) bool {
	_, backedUp := m.user.backups[m.Target]
	lent := func(o serviceMount) bool { return o.owner == m.owner && o.user != o.owner && o.Target == m.Target }
	return m.Source == "" && !backedUp && !slices.ContainsFunc(all, lent)
}

func (s *service) writeDockerVolume(m serviceMount, all []serviceMount) {
	var source string
	perInstance := m.perInstance(all)
	v, key := s.project.Volumes[m.Source], "volumes."+m.Source
	switch {
	case m.Source == "" && !perInstance && m.owner.spec.GetScale() > 1:
		s.refuse(s.key+".volumes", "replicas can't each have an anonymous volume that has backups or is in a volumes_from: name %s", m.Target)
	case m.Source == "":
		name := api.VolumeNameAt(m.owner.task.label, m.Target)
		source = s.claim("volume", name, m.owner.spec.Name+":"+m.Target, s.key+".volumes")
	case cmp.Or(v.Driver, "local") != "local":
		s.refuse(key+".driver", "volume plugins are not supported: mount the storage on the node, and use its path")
	case len(v.DriverOpts) > 0:
		s.refuse(key+".driver_opts", "not supported: mount the storage on the node, and use its path in the service")
	default:
		source = s.claim("volume", strings.TrimPrefix(v.Name, s.project.Name+"_"), v.Name, key)
		s.out.Volumes[source] = v.Name
		s.out.External[source] = bool(v.External)
	}
	b := s.addVolume(m, source)
	if perInstance {
		b.attr("per_instance", "true", 0)
	}
	if m.Volume != nil {
		s.set(b, "subpath", quote(m.Volume.Subpath), "volumes")
		if m.Volume.NoCopy {
			b.attr("no_copy", "true", 0)
		}
	}
}

func (s *service) addVolume(m serviceMount, source string) *node {
	b := s.add("volume", s.task.freeLabel("volume", source), "volumes")
	if b.label != source {
		b.attr("source", quote(source), 0)
	}
	b.attr("destination", quote(m.Target), 0)
	if m.ReadOnly {
		b.attr("read_only", "true", 0)
	}
	key := s.key + "." + extensionKey + ".backups"
	given, found := s.backups[m.Target]
	delete(s.backups, m.Target)
	if wanted, isBool := given.(bool); isBool {
		b.attr("backup", fmt.Sprint(wanted), 0).named(key)
	} else if found {
		settings, _ := given.(map[string]any)
		s.copySettings(b.block("backup", "", 0).named(key), settings)
	}
	return b
}

// writeAccessModes lets several services write to a volume that they all mount. The replicas of one service may only
// write to the same volume if x-cube lists it under multi_writer.
func (c *compose) writeAccessModes() {
	writers := map[string][]*service{}
	for _, s := range c.services {
		for source := range s.writtenVolumes() {
			writers[source] = append(writers[source], s)
		}
	}
	for _, s := range c.services {
		written, unused := s.writtenVolumes(), slices.Clone(s.multiWriter)
		isMultiWriter := func(b *node) bool { return slices.Contains(s.multiWriter, b.text("destination")) }
		for _, source := range sortedKeys(written) {
			for _, b := range written[source] {
				target := b.text("destination")
				unused = slices.DeleteFunc(unused, func(p string) bool { return p == target })
				switch {
				case slices.ContainsFunc(written[source], isMultiWriter):
					b.attr("access", quote(api.AccessMultiWriter), 0)
				case s.spec.GetScale() > 1:
					c.refuse(s.key+".volumes", "several replicas would write to %s, which corrupts a database: mount it with :ro, or if the program is made for that, add x-cube: {multi_writer: [%[1]s]}", target)
				case len(writers[source]) > 1:
					b.attr("access", quote(api.AccessWriterPerTask), 0)
				}
			}
		}
		for _, target := range unused {
			c.refuse(s.key+"."+extensionKey+".multi_writer",
				"%s is not the target of a named volume or a writable project directory: remove it", short(target))
		}
	}
}

// writtenVolumes returns the blocks through which all of the service's replicas write to the same files, by source.
func (s *service) writtenVolumes() map[string][]*node {
	blocks := map[string][]*node{}
	for _, b := range s.task.children {
		if b.key == "volume" && b.find("read_only") == nil && b.find("per_instance") == nil {
			source := cmp.Or(b.text("source"), b.label)
			blocks[source] = append(blocks[source], b)
		}
	}
	return blocks
}
