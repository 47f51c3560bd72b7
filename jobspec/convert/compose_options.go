package convert

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/go-units"
)

func (s *service) config() *node { return s.task.ensure("config", 0) }

// writeOptions writes the settings that go to Docker.
func (s *service) writeOptions() {
	c, spec := s.config(), &s.spec
	entrypoint := spec.Entrypoint
	if entrypoint != nil && len(entrypoint) == 0 {
		entrypoint = []string{""}
	}
	var devices []string
	for _, d := range spec.Devices {
		devices = append(devices, d.Source+":"+cmp.Or(d.Target, d.Source)+":"+cmp.Or(d.Permissions, "rwm"))
	}
	lists := []struct {
		name  string
		from  string // the key in Compose, if it differs from name
		items []string
	}{
		{"entrypoint", "", entrypoint},
		{"cap_add", "", spec.CapAdd},
		{"cap_drop", "", spec.CapDrop},
		{"devices", "", devices},
		{"device_cgroup_rules", "", spec.DeviceCgroupRules},
		{"group_add", "", spec.GroupAdd},
		{"tmpfs", "", spec.Tmpfs},
		{"dns", "", spec.DNS},
		{"dns_search", "", spec.DNSSearch},
		{"dns_options", "dns_opt", spec.DNSOpts},
		{"extra_hosts", "", slices.Sorted(slices.Values(spec.ExtraHosts.AsList(":")))},
		{"unset_env", "environment", withoutValue(spec.Environment)},
	}
	for _, o := range lists {
		s.set(c, o.name, s.expressionList(o.items), cmp.Or(o.from, o.name))
	}
	switches := map[string]bool{"privileged": spec.Privileged, "read_only": spec.ReadOnly, "tty": spec.Tty,
		"stdin_open": spec.StdinOpen, "init": spec.Init != nil && *spec.Init}
	for _, name := range sortedKeys(switches) {
		if switches[name] {
			s.set(c, name, "true", name)
		}
	}
	if !s.spreads && !HasSchedule(s.spec) { // Otherwise, it is at most an alias.
		s.set(c, "container_name", quote(spec.ContainerName), "container_name")
	}
	s.set(c, "hostname", quote(spec.Hostname), "hostname")
	s.set(c, "domainname", quote(spec.DomainName), "domainname")
	s.set(c, "cpuset", quote(spec.CPUSet), "cpuset")
	s.set(c, "runtime", quote(spec.Runtime), "runtime")
	if spec.ShmSize > 0 {
		s.set(c, "shm_size", mebibytes(spec.ShmSize), "shm_size")
	}
	s.setMap(c, "sysctls", spec.Sysctls, "sysctls")
	limits := map[string]string{}
	for _, name := range sortedKeys(spec.Ulimits) {
		l := spec.Ulimits[name]
		limits[name] = fmt.Sprintf("%d:%d", cmp.Or(l.Single, l.Soft), cmp.Or(l.Single, l.Hard))
	}
	s.setMap(c, "ulimits", limits, "ulimits")
	s.writeSecurityOptions()
	s.writeNamespaces()
	s.writeLogging()
}

// withoutValue returns the variables that a service only names, and that nothing sets. Compose removes them from the
// container, even if the image sets them.
func withoutValue(env types.MappingWithEquals) []string {
	return slices.DeleteFunc(sortedKeys(env), func(name string) bool { return name == "" || env[name] != nil })
}

func (s *service) writeSecurityOptions() {
	for _, option := range s.spec.SecurityOpt {
		value := quote(option)
		profile, found := strings.CutPrefix(strings.Replace(option, "seccomp:", "seccomp=", 1), "seccomp=")
		if found && profile != "unconfined" && profile != "builtin" {
			value = `"seccomp=${file(` + s.localPath(profile) + `)}"`
		}
		s.config().item("security_opt", value, 0).named(s.key + ".security_opt")
	}
}

func (s *service) writeNamespaces() {
	namespaces := []struct{ name, from, mode string }{
		{"pid_mode", "pid", s.spec.Pid},
		{"ipc_mode", "ipc", s.spec.Ipc},
		{"uts_mode", "uts", s.spec.Uts},
		{"userns_mode", "userns_mode", s.spec.UserNSMode},
		{"cgroupns_mode", "cgroup", s.spec.Cgroup},
	}
	for _, o := range namespaces {
		switch o.mode {
		case "":
		case "host", "private", "shareable", "none":
			s.set(s.config(), o.name, quote(o.mode), o.from)
		default:
			s.refuse(s.key+"."+o.from, "%s is not supported: use host, or remove the key", short(o.mode))
		}
	}
}

func (s *service) writeLogging() {
	l := cmp.Or(s.spec.Logging, &types.LoggingConfig{})
	if !slices.Contains([]string{"", "json-file", "local"}, l.Driver) {
		s.refuse(s.key+".logging.driver", "Cube keeps the logs itself: remove it, and use the agent's log shipping")
	}
	// The other options only change the format of Docker's files.
	if text := l.Options["max-size"]; text != "" {
		size, err := units.RAMInBytes(text)
		if err != nil {
			s.refuse(s.key+".logging.options", "max-size must be a size such as 10m")
		}
		s.set(s.config(), "log_max_size", fmt.Sprintf(`"%dKiB"`, max(1, size>>10)), "logging.options")
	}
	if text := l.Options["max-file"]; text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 || n > 100 {
			s.refuse(s.key+".logging.options", "max-file must be a number from 1 to 100")
		}
		s.set(s.config(), "log_max_files", strconv.Itoa(n), "logging.options")
	}
}
