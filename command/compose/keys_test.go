package compose

import (
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/schema"

	"cube/jobspec/convert"
)

// honoredKeys lists keys by their parents. Some of their values may be refused.
func honoredKeys() map[string]string {
	const fileUse = "gid mode source target uid"
	return map[string]string{
		"":                 "configs include name networks secrets services volumes",
		"include.[].":      "env_file path project_directory",
		"configs.*.":       "content environment external external.name file name",
		"secrets.*.":       "environment external external.name file name",
		"volumes.*.":       "driver driver_opts external external.name name",
		"networks.*.":      "driver driver_opts enable_ipv4 enable_ipv6 external external.name internal ipam name",
		"networks.*.ipam.": "config config.[].gateway config.[].subnet driver",
		"services.*.": `build cap_add cap_drop cgroup command configs container_name cpu_period cpu_quota cpu_shares
			cpus cpuset depends_on deploy device_cgroup_rules devices dns dns_opt dns_search domainname entrypoint
			env_file environment expose extends extra_hosts gpus group_add healthcheck hostname image init ipc
			label_file labels links logging mem_limit mem_reservation memswap_limit network_mode networks pid pids_limit
			platform ports privileged profiles pull_policy read_only restart runtime scale secrets security_opt shm_size
			stdin_open stop_grace_period stop_signal sysctls tmpfs tty ulimits user userns_mode uts volumes volumes_from
			working_dir`,
		"services.*.build.":                         "args context dockerfile no_cache platforms pull secrets secrets.[].source secrets.[].target ssh target",
		"services.*.configs.[].":                    fileUse,
		"services.*.secrets.[].":                    fileUse,
		"services.*.depends_on.*.":                  "condition required restart",
		"services.*.deploy.":                        "replicas resources restart_policy restart_policy.condition restart_policy.max_attempts",
		"services.*.deploy.resources.":              "limits limits.cpus limits.memory limits.pids reservations",
		"services.*.deploy.resources.reservations.": "memory devices devices.[].capabilities devices.[].count devices.[].driver",
		"services.*.devices.[].":                    "permissions source target",
		"services.*.env_file.[].":                   "format path required",
		"services.*.extends.":                       "file service",
		"services.*.gpus.[].":                       "capabilities count driver",
		"services.*.healthcheck.":                   "disable interval retries start_period test timeout",
		"services.*.logging.":                       "driver options",
		"services.*.networks.*.":                    "aliases ipv4_address ipv6_address",
		"services.*.ports.[].":                      "host_ip protocol published target",
		"services.*.ulimits.*.":                     "hard soft",
		"services.*.volumes.[].": `bind bind.create_host_path bind.propagation bind.selinux read_only source target
			tmpfs tmpfs.mode tmpfs.size type volume volume.nocopy volume.subpath`,
	}
}

// keysWithoutEffect lists keys, with all that is below them, by the reason why no program notices their absence.
func keysWithoutEffect() map[string]string {
	return map[string]string{
		"'docker compose up -d' ignores them too": `version services.*.attach services.*.develop
			services.*.ports.[].app_protocol services.*.ports.[].mode services.*.ports.[].name
			services.*.build.secrets.[].gid services.*.build.secrets.[].mode services.*.build.secrets.[].uid`,
		"they are for Swarm": `networks.*.attachable services.*.deploy.endpoint_mode services.*.deploy.mode
			services.*.deploy.labels services.*.deploy.placement
			services.*.deploy.resources.reservations.generic_resources
			services.*.deploy.restart_policy.delay services.*.deploy.restart_policy.window
			services.*.deploy.rollback_config services.*.deploy.update_config
			services.*.deploy.resources.reservations.cpus`,
		"they are for Windows or macOS": `services.*.build.isolation services.*.cpu_count services.*.cpu_percent
			services.*.isolation services.*.volumes.[].consistency`,
		"they only describe things in Docker": `configs.*.labels networks.*.labels secrets.*.labels volumes.*.labels
			services.*.volumes.[].volume.labels services.*.build.provenance services.*.build.sbom
			services.*.build.tags`,
		"they only save time": `services.*.build.cache_from services.*.build.cache_to
			services.*.healthcheck.start_interval`,
		"it only orders the interfaces":      "services.*.networks.*.priority",
		"a service that uses one is refused": "models",
	}
}

// TestEveryKeyIsDecided fails when a new version of compose-go brings a key that Cube would silently ignore.
func TestEveryKeyIsDecided(t *testing.T) {
	var exact, trees, known []string
	for parent, keys := range honoredKeys() {
		for key := range strings.FieldsSeq(keys) {
			exact = append(exact, parent+key)
		}
	}
	for _, keys := range keysWithoutEffect() {
		trees = append(trees, strings.Fields(keys)...)
	}
	for key := range convert.RefusedKeys() {
		trees = append(trees, string(key))
	}
	for _, path := range schema.AttributePaths() {
		key := strings.TrimSuffix(string(path), ".*")
		known = append(known, key)
		inTree := slices.ContainsFunc(trees, func(root string) bool { return strings.HasPrefix(key+".", root+".") })
		if inTree == slices.Contains(exact, key) {
			t.Errorf("%s must be either honored, refused or listed as having no effect", key)
		}
	}
	for _, key := range slices.Concat(exact, trees) {
		if !slices.Contains(known, key) {
			t.Errorf("Compose has no key %s", key)
		}
	}
}
