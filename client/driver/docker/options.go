package docker

import (
	"maps"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"

	"cube/api"
)

// options is a task's parsed config block.
type options struct {
	entrypoint  []string
	forcePull   bool
	hostname    string
	init        *bool // nil if the task does not set it; see needsInit
	labels      map[string]string
	emptyEnv    []string // see confineLabels
	unsetEnv    []string
	logMaxSize  int64 // bytes
	logMaxFiles int64
	runtime     string
	readOnly    bool
	capDrop     []string
	extraHosts  []string
	tmpfs       map[string]string // mount options by path
	shmSize     int64             // bytes; 0 for Docker's default
	sysctls     map[string]string
	ulimits     []*container.Ulimit
	passed      passedOptions

	fileLimitRefused bool // a start has failed with the limit from fileLimit
}

// parseOptions validates a config block against the driver's option schema, then applies the checks that the schema
// can't express.
func parseOptions(values map[string]any) (*options, error) {
	if err := api.CheckOptions(Name, values); err != nil {
		return nil, err
	}
	o := &options{logMaxSize: logFileSize, logMaxFiles: logFiles, passed: passedOptions{}}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if err := o.set(key, values[key]); err != nil {
			return nil, api.Errorf(api.CodeInvalid, "config: %s %w", key, err)
		}
	}
	return o, nil
}

// set stores an option value that has already been type-checked.
func (o *options) set(key string, value any) (err error) {
	switch key {
	case "container_name": // The client decides who gets it; see driver.Config.ContainerName.
	case "entrypoint":
		o.entrypoint, _ = api.OptionStrings(value)
	case "force_pull":
		o.forcePull, _ = value.(bool)
	case "hostname":
		o.hostname, _ = value.(string)
	case "init":
		on, _ := value.(bool)
		o.init = &on
	case "labels":
		o.labels, _ = api.OptionStringMap(value)
	case "log_max_size":
		text, _ := value.(string)
		o.logMaxSize, err = api.ParseBytes(text)
		if err == nil && o.logMaxSize < 1024 {
			err = api.Errorf(api.CodeInvalid, "must be at least 1 KiB, got %q", text)
		}
	case "log_max_files":
		o.logMaxFiles, _ = api.OptionInt(value)
		if o.logMaxFiles < 1 || o.logMaxFiles > 100 {
			err = api.Errorf(api.CodeInvalid, "must be between 1 and 100, got %d", o.logMaxFiles)
		}
	case "read_only":
		o.readOnly, _ = value.(bool)
	case "runtime":
		o.runtime, _ = value.(string)
	case "cap_drop":
		o.capDrop, _ = api.OptionStrings(value)
	case "extra_hosts":
		o.extraHosts, _ = api.OptionStrings(value)
		for _, h := range o.extraHosts {
			if name, address, ok := strings.Cut(h, ":"); !ok || name == "" || address == "" {
				return api.Errorf(api.CodeInvalid, "must be name:address, got %q", h)
			}
		}
	case "shm_size":
		text, _ := value.(string)
		o.shmSize, err = api.ParseBytes(text)
	case "sysctls":
		o.sysctls, _ = api.OptionStringMap(value)
	case "ulimits":
		o.ulimits, err = ulimits(value)
	case "tmpfs":
		paths, _ := api.OptionStrings(value)
		o.tmpfs, err = tmpfsMounts(paths)
	case "unset_env":
		o.unsetEnv, _ = api.OptionStrings(value)
		for _, name := range o.unsetEnv {
			if name == "" || strings.Contains(name, "=") { // Docker would set the variable.
				return api.Errorf(api.CodeInvalid, "must list names, without values")
			}
		}
	case "allow_setuid", "cap_add", "cgroupns_mode", "cpuset", "device_cgroup_rules", "devices", "dns", "dns_options",
		"dns_search", "domainname", "group_add", "host_paths", "ipc_mode", "network_mode", "pid_mode", "pids_limit",
		"privileged", "security_opt", "stdin_open", "tty", "userns_mode", "uts_mode":
		o.passed[key] = value
	default:
		return api.Errorf(api.CodeInternal, "is not supported by the docker driver")
	}
	return err
}

// tmpfsMounts returns the mount options by path.
func tmpfsMounts(paths []string) (map[string]string, error) {
	mounts := make(map[string]string, len(paths))
	for _, p := range paths {
		path, options, _ := strings.Cut(p, ":")
		if !strings.HasPrefix(path, "/") {
			return nil, api.Errorf(api.CodeInvalid, "must be an absolute path, got %q", path)
		}
		mounts[path] = options
	}
	return mounts, nil
}

func ulimits(option any) (out []*container.Ulimit, err error) {
	limits, err := api.ParseUlimits(option)
	for _, l := range limits {
		out = append(out, &container.Ulimit{Name: l.Name, Soft: l.Soft, Hard: l.Hard})
	}
	return out, err
}
