package convert

import "strings"

// unsupported returns advice for Compose and Nomad keys that have no equivalent in Cube.
func unsupported() map[string]string {
	out := map[string]string{}
	for _, row := range []struct{ keys, instead string }{
		// Containers
		{"cap_add privileged device_cgroup_rules use_api_socket", "Cube does not grant extra privileges"},
		{"security_opt", "containers run with no-new-privileges and the default seccomp profile"},
		{"cgroup cgroup_parent ipc ipc_mode mac_address network_mode pid pid_mode userns_mode uts uts_mode",
			"Cube containers do not share namespaces"},
		{"blkio_config cpu_rt_period cpu_rt_runtime dns dns_opt dns_search dns_servers oom_kill_disable oom_score_adj storage_opt",
			"Cube uses Docker's default; change it in the image or on the host"},
		{"pids_limit", "containers are limited to 4,096 processes"},
		{"cpu_count cpu_percent cpu_period cpu_quota cpu_shares", "use cpus"},
		{"cpuset", "use resources { cpu = ... }"},
		{"mem_swappiness", "use resources { swap = ... }"},
		{"devices", `add the device to the node's configuration and use resources { device "..." { ... } }`},
		{"interactive stdin_open tty action actions", "use 'cube task exec -it'"},
		{"attach", "use 'cube task logs'"},
		{"init", "use an image with an init process"},
		{"domainname", "use hostname"},
		{"group_add", `use user = "user:group"`},
		{"network_aliases", "Cube does not support container networks"},
		{"external_links links connect", "set the address in the env block"},
		{"isolation credential_spec", "Cube does not run Windows containers"},
		{"load", "push the image to a registry"},
		{"auth", "run 'docker login' as the user that runs the agent"},
		{"annotations", "use meta"},
		{"label_file", "set the labels in config { labels { ... } }"},

		// Files and secrets
		{"configs mount mounts", "add the files to the image, or put their contents in a template block"},
		{"template", "rewrite it as a Cube template block, which uses ${...} instead of {{ ... }}"},
		{"secret vault", "store the value with 'cube secret set' and add a secret block"},
		{"volumes_from", "define each volume in the task"},
		{"volume_driver", "Cube only supports node-local volumes"},

		// Services and jobs
		{"develop", "Cube does not watch source files"},
		{"extends", useConfig},
		{"models", "run the model as a task"},
		{"post_start", "run it in the entrypoint script"},
		{"pre_stop", "handle kill_signal in the application"},
		{"provider", "Cube only runs containers"},
		{"consul", "Cube does not need Consul"},
		{"dynamic", "define each block explicitly"},
		{"grpc_service", "Cube only checks the server's overall health"},
		{"grpc_use_tls", "health checks do not support TLS"},
		{"identity", "Cube does not support workload identities"},
		{"memory_max", "memory is a hard limit: set it to cover the task's peak usage"},
		{"multiregion", "run the job in each cluster"},
		{"node_pool", "use a constraint on node metadata"},
		{"scaling", "use a scale block"},
	} {
		for key := range strings.FieldsSeq(row.keys) {
			out[key] = row.instead
		}
	}
	return out
}
