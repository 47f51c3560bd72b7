package convert

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2/hclsyntax"

	"cube/api"
)

// extensionKey is the key for the settings that exist in Cube, but not in Compose.
const extensionKey = "x-cube"

const serviceKeys = "routes, backups, schedule, release, update, allow, database, scratch or multi_writer"

const moveToService = "move it into the service that it is for"

// readExtension reads the settings of the whole project.
func (c *compose) readExtension() {
	extension, found := c.project.Extensions[extensionKey]
	settings, isMap := extension.(map[string]any)
	if found && !isMap {
		c.refuse(extensionKey, "must be a map, as in {spread: true}")
	}
	for _, name := range sortedKeys(settings) {
		key := extensionKey + "." + name
		switch name {
		case "spread":
			var isBool bool
			c.spreads, isBool = settings[name].(bool)
			if !isBool {
				c.refuse(key, "must be true or false")
			}
		case "failover":
			limits, isMap := settings[name].(map[string]any)
			if !isMap {
				c.refuse(key, "must be a map, as in {failover: {}} or {failover: {after: 5m}}")
			}
			c.copySettings(c.job.block("failover", "", 0).named(key), limits)
		default:
			c.refuse(key, "only spread and failover are for the whole project: correct the name, or %s", moveToService)
		}
	}
}

func (s *service) writeExtension() {
	extension, found := s.spec.Extensions[extensionKey]
	settings, isMap := extension.(map[string]any)
	if found && !isMap {
		s.refuse(s.key+"."+extensionKey, "must be a map with %s", serviceKeys)
	}
	for _, name := range sortedKeys(settings) {
		key := s.key + "." + extensionKey + "." + name
		switch name {
		case "routes":
			routes, isList := settings[name].([]any)
			if !isList {
				routes = []any{settings[name]}
			}
			for _, route := range routes {
				s.writeRoute(route, key)
			}
		case "backups":
			s.readBackups(settings[name], key)
		case "schedule":
			s.writeSchedule(settings[name], key)
		case "release":
			s.writeRelease(settings[name], key)
		case "update":
			s.writeUpdate(settings[name], key)
		case "allow":
			var isList bool
			s.allow, isList = api.OptionStrings(settings[name])
			if !isList {
				s.refuse(key, "must list the jobs that may connect, as in [blog]")
			}
		case "database":
			isDatabase, isBool := settings[name].(bool)
			if !isBool {
				s.refuse(key, "must be true or false")
			}
			s.task.attr("database", fmt.Sprint(isDatabase), 0).named(key)
		case "scratch":
			for _, p := range s.readPaths(settings[name], key) {
				s.task.block("ephemeral_disk", "", 0).named(key).attr("destination", quote(p), 0)
			}
		case "multi_writer":
			s.multiWriter = s.readPaths(settings[name], key)
		case "spread":
			s.refuse(key, "it is for the whole project: put x-cube: {spread: true} at the top of the file")
		case "failover":
			s.refuse(key, "it is for the whole project: put x-cube: {failover: {}} at the top of the file")
		default:
			s.refuse(key, "unknown key: use %s", serviceKeys)
		}
	}
}

func (s *service) writeRoute(route any, key string) {
	settings, isMap := route.(map[string]any)
	if !isMap {
		settings = map[string]any{"host": route}
	}
	settings = maps.Clone(settings)
	take := func(name string) string {
		defer delete(settings, name)
		return fmt.Sprint(cmp.Or(settings[name], ""))
	}
	if host, _ := settings["host"].(string); host == "" {
		s.refuse(key, "a route needs a host, as in {host: example.com, port: 80}")
	}
	b := s.task.block("route", take("host")+take("path"), 0).named(key)
	if port := take("port"); settings["redirect"] == nil {
		b.attr("port", s.routePort(port, key), 0)
	}
	if _, found := settings["password_secret"]; found {
		b.attr("password", "secret("+quote(take("password_secret"))+")", 0)
	}
	if _, found := settings["password"]; found {
		s.refuse(key, "store the password with 'cube secret set NAME', and use password_secret: NAME")
	}
	s.copySettings(b, settings)
}

func (s *service) writeUpdate(update any, key string) {
	settings, isMap := update.(map[string]any)
	if !isMap {
		s.refuse(key, "must be a map, as in {auto_revert: true}")
	}
	s.copySettings(s.task.block("update", "", 0).named(key), settings)
}

// writeRelease writes the release step. Its command is like the service's own, so it keeps the entrypoint.
func (s *service) writeRelease(release any, key string) {
	settings, isMap := release.(map[string]any)
	if !isMap {
		settings = map[string]any{"command": release}
	}
	b := s.task.block("release", "", 0).named(key)
	command, _ := api.OptionStrings(settings["command"]) // A line has been split while the project was loaded.
	if len(command) == 0 {
		s.refuse(key, "needs a command, as in {command: rails db:migrate}")
	}
	b.attr("args", s.expressionList(command), 0)
	for _, name := range sortedKeys(settings) {
		switch name {
		case "command":
		case "timeout":
			b.attr(name, s.value(settings[name]), 0)
		case "volumes":
			s.releaseWrites = s.readPaths(settings[name], key+".volumes")
		default:
			s.refuse(key+"."+name, "unknown key: use command, timeout or volumes")
		}
	}
}

// writeReleaseVolumes names the volumes that the release step writes to. It also takes a volume's label in place of its
// target, because the servers' advice has that.
func (s *service) writeReleaseVolumes() {
	for _, target := range s.releaseWrites {
		mountsTarget := func(b *node) bool {
			return b.key == "volume" && (b.text("destination") == target || b.label == target)
		}
		i := slices.IndexFunc(s.task.children, mountsTarget)
		if i < 0 {
			s.refuse(s.key+"."+extensionKey+".release.volumes",
				"%s is not the target of a volume or a writable project directory: remove it", short(target))
			continue
		}
		s.task.find("release").item("volumes", quote(s.task.children[i].label), 0)
	}
}

func (s *service) readPaths(value any, key string) (clean []string) {
	paths, isList := api.OptionStrings(value)
	if !isList {
		s.refuse(key, "must list paths in the container, as in [/var/cache]")
	}
	for _, p := range paths {
		clean = append(clean, path.Clean(p))
	}
	return clean
}

func (s *service) readBackups(value any, key string) {
	const form = "must map paths in the container to settings or to false, as in {/data: {every: 1h}}"
	paths, isMap := value.(map[string]any)
	if !isMap {
		s.refuse(key, form)
	}
	s.backups = map[string]any{}
	for _, target := range sortedKeys(paths) {
		_, isMap := paths[target].(map[string]any)
		_, isBool := paths[target].(bool)
		if !isMap && !isBool && paths[target] != nil {
			s.refuse(key, form)
		}
		s.backups[path.Clean(target)] = paths[target]
	}
}

// copySettings turns YAML values into attributes. The task file's parser checks their names and types later.
func (c *compose) copySettings(block *node, settings map[string]any) {
	for _, name := range sortedKeys(settings) {
		if !hclsyntax.ValidIdentifier(name) {
			c.refuse(block.what, "unknown key %q", short(name))
		}
		block.attr(name, c.value(settings[name]), 0)
	}
}

func (c *compose) value(v any) string {
	var items []string
	switch v := v.(type) {
	case bool, int, float64:
		return fmt.Sprint(v)
	case []any:
		for _, item := range v {
			items = append(items, c.value(item))
		}
		return list(items)
	case map[string]any:
		for _, name := range sortedKeys(v) {
			items = append(items, quote(name)+" = "+c.value(v[name]))
		}
		return "{" + strings.Join(items, ", ") + "}"
	}
	return c.expression(fmt.Sprint(cmp.Or(v, "")))
}
