package convert

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"cube/jobspec/shell"
)

// dotEnv is the file from which Compose takes the values of variables.
const dotEnv = ".env"

// readDotEnv reads the project's .env file, if there is one.
func (c *compose) readDotEnv() {
	text, err := c.readFile(dotEnv)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			c.drop(1, dotEnv, err.Error(), "")
		}
		return
	}
	if _, err := shell.ParseEnvFile(text, c.dotEnv, func(string) (string, bool) { return "", false }); err != nil {
		c.warn(1, dotEnv, err.Error(), "correct the file and convert again")
		// Compose takes an unknown variable to be empty. Do the same, to learn the remaining values.
		_, _ = shell.ParseEnvFile(text, c.dotEnv, func(name string) (string, bool) { return c.dotEnv[name], true })
	}
	for _, name := range slices.Sorted(maps.Keys(c.dotEnv)) {
		if strings.HasPrefix(name, "COMPOSE_") {
			c.drop(1, dotEnv, short(name)+" is a setting of Compose itself", useConfig)
		}
	}
}

// warnAboutOverride looks for the file that Compose would merge into this one without being asked.
func (c *compose) warnAboutOverride() {
	base := path.Base(c.FileName)
	stem := strings.TrimSuffix(base, path.Ext(base))
	if stem != "compose" && stem != "docker-compose" {
		return
	}
	for _, name := range []string{stem + ".override.yaml", stem + ".override.yml"} {
		if _, err := c.readFile(name); !errors.Is(err, fs.ErrNotExist) {
			c.drop(1, name, "Compose merges this file into "+base, useConfig)
		}
	}
}

func (c *conversion) readFile(name string) (string, error) {
	if c.ReadFile == nil {
		return "", fs.ErrNotExist
	}
	return c.ReadFile(name)
}

// fromTaskFile converts a path that starts at the Compose file to an expression that starts at the task file.
func (c *compose) fromTaskFile(name string, line int) string {
	if current, _ := c.resolved(name); !path.IsAbs(current) && c.Dir != "" && c.Dir != "." {
		name = path.Join(strings.ReplaceAll(c.Dir, "$", "$$"), name)
	}
	return c.expand(name, line, false, 0).String()
}

// checkInProject records a finding if the task file needs permission to read a file that the converter has read.
func (c *conversion) checkInProject(name string, line int, what string) {
	if !path.IsAbs(name) {
		if fs.ValidPath(path.Join(".", c.Dir, name)) {
			return
		}
		name = path.Join(path.Dir(c.FileName), name)
	}
	c.warn(line, what, short(path.Base(name))+" is outside the task file's directory",
		"run the task file with -allow-read "+name)
	if !slices.Contains(c.outside, name) {
		c.outside = append(c.outside, name)
	}
}

// readEnvFile converts a path, or a list of paths and maps. The values stay in the files, which the task file reads.
func (s *service) readEnvFile(e entry) {
	items := e.value.items
	if e.value.isScalar() {
		items = []*tree{e.value}
	}
	var paths []string
	for _, item := range items {
		name := item.text
		if item.isMap() {
			name = item.get("path").scalar()
		}
		switch {
		case name == "":
			s.drop(item.line, "env_file", "no path is specified", "")
		case item.get("format").scalar() != "":
			s.drop(item.line, "env_file", "Cube only reads the default format",
				"put the values in single quotes, and add the file to env_file")
		case s.loadEnvFile(name, item.line, item.get("required").scalar() != "false"):
			paths = append(paths, s.fromTaskFile(name, item.line))
		}
	}
	if len(paths) == 1 {
		s.task.attr("env_file", paths[0], e.line).named(s.path + ".env_file")
	} else if len(paths) > 1 {
		s.task.attr("env_file", list(paths), e.line).named(s.path + ".env_file")
	}
}

// loadEnvFile reads a file into s.fileEnv, where findHostNames looks for addresses. It returns false if the task file
// should not refer to the file.
func (s *service) loadEnvFile(written string, line int, required bool) bool {
	name, ok := s.resolved(written)
	if !ok {
		s.warn(line, "env_file", "the path depends on a variable, so the file was not read", checkPorts)
		return true
	}
	text, err := s.readFile(name)
	switch {
	case errors.Is(err, fs.ErrNotExist) && !required:
		s.drop(line, "env_file", "the optional file "+short(name)+" does not exist", "add it to env_file once it does")
		return false
	case err != nil:
		s.warn(line, "env_file", "cannot read "+short(name)+": "+err.Error(), "")
		return true
	}
	s.checkInProject(name, line, s.path+".env_file")
	_, err = shell.ParseEnvFile(text, s.fileEnv, func(variable string) (string, bool) {
		value, set := s.dotEnv[variable]
		if set && path.Clean(name) != dotEnv { // An env file only sees the variables that the task file declares.
			s.variable(variable, line).use(true)
		}
		if !set {
			return s.environmentValue(variable)
		}
		return value, true
	})
	if err != nil {
		s.warn(line, "env_file", short(name)+", "+err.Error(), "")
	}
	return true
}

// environmentValue returns the value that the service's environment key gives a name, as far as it is known.
func (s *service) environmentValue(name string) (value string, set bool) {
	environment := s.body.get("environment")
	if t := environment.get(name); t != nil {
		value, set = t.text, true
	}
	for _, item := range environment.itemsOf() {
		if key, text, _ := strings.Cut(item.text, "="); key == name {
			value, set = text, true
		}
	}
	value, _ = s.resolved(value)
	return value, set
}

const checkPorts = "check that the tasks named in it have ports"
