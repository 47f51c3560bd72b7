package convert

import (
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/tree"
)

// RefusedKeys returns the keys of the Compose specification that Cube can't honor with any value, and what to do about
// each. TestEveryKeyIsDecided lists the others.
func RefusedKeys() map[tree.Path]string {
	out := map[tree.Path]string{}
	rows := []struct{ parent, keys, advice string }{
		{"", "jobs", "use a service with x-cube: {schedule: ...}"},
		{"configs.*.", "template_driver", "use content, which can have variables"},
		{"secrets.*.", "driver driver_opts template_driver", "use external: true and 'cube secret set'"},
		{"networks.*.ipam.", "options config.[].aux_addresses config.[].ip_range", useExternalNetwork},
		{"services.*.", "blkio_config cgroup_parent cpu_rt_period cpu_rt_runtime mem_swappiness storage_opt",
			"remove it to use Docker's default"},
		{"services.*.", "oom_kill_disable oom_score_adj", "set mem_reservation, which protects a service"},
		{"services.*.", "annotations", "use labels"},
		{"services.*.", "credential_spec", "Cube does not run Windows containers"},
		{"services.*.", "external_links", "share an external network"},
		{"services.*.", "mac_address", "remove it to get a generated address"},
		{"services.*.", "models provider", "run the program as a service with an image"},
		{"services.*.", "post_start pre_stop umask", "do this in the entrypoint"},
		{"services.*.", "pre_start", "use a service that this one depends on with service_completed_successfully"},
		{"services.*.", "pull_refresh_after", "use pull_policy: always"},
		{"services.*.", "use_api_socket", "mount /var/run/docker.sock"},
		{"services.*.", "gpus.[].device_ids gpus.[].options", "ask for a count"},
		{"services.*.", "volumes.[].image volumes.[].bind.recursive", "use a plain bind mount or volume"},
		{"services.*.deploy.resources.reservations.", "devices.[].device_ids devices.[].options", "ask for a count"},
		{"services.*.networks.*.",
			"driver_opts gw_priority interface_name link_local_ips mac_address use_service_name_alias",
			"remove it to use Docker's default"},
		{"services.*.build.",
			"additional_contexts dockerfile_inline entitlements extra_hosts labels network no_cache_filter privileged shm_size ulimits",
			pushInstead},
	}
	for _, row := range rows {
		for key := range strings.FieldsSeq(row.keys) {
			out[tree.Path(row.parent+key)] = row.advice
		}
	}
	return out
}

const (
	useExternalNetwork = "create the network with Docker, and mark it as external"
	pushInstead        = "build the image yourself, and upload it with 'cube image push'"
)

func (c *compose) refuseKeys() {
	rules := RefusedKeys()
	for _, key := range c.project.Refused {
		for _, pattern := range slices.Sorted(maps.Keys(rules)) {
			if tree.Path(key).Matches(pattern) {
				c.refuse(strings.ReplaceAll(tree.Path(key).String(), ".[]", ""), "not supported: %s", rules[pattern])
			}
		}
	}
	for _, name := range sortedKeys(c.project.Volumes) {
		if _, found := c.project.Volumes[name].Extensions[extensionKey]; found {
			c.refuse("volumes."+name+"."+extensionKey, moveToService)
		}
	}
}
