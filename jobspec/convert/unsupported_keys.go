package convert

import "strings"

// unsupported returns advice for the keys of Nomad that have no equivalent in Cube.
func unsupported() map[string]string {
	out := map[string]string{}
	rows := []struct{ keys, instead string }{
		// Containers
		{"cap_add privileged security_opt ipc_mode network_mode pid_mode userns_mode uts_mode",
			"set it in config, and allow host_access on the node"},
		{"dns_servers", "set dns in config"},
		{"group_add init pids_limit", "set it in config"},
		{"mac_address oom_score_adj storage_opt", "Cube uses Docker's default; change it in the image or on the host"},
		{"devices", `add the device to the node's configuration and use resources { device "..." { ... } }`},
		{"interactive tty action actions", "use 'cube task exec -it'"},
		{"network_aliases", "use a network block in a job with together = true"},
		{"connect", "set the address in the env block"},
		{"isolation", "Cube does not run Windows containers"},
		{"load", "push the image to a registry"},
		{"auth", "run 'docker login' as the user that runs the agent"},

		// Files and secrets
		{"mount mounts", "add the files to the image, or put their contents in a template block"},
		{"template", "rewrite it as a Cube template block, which uses ${...} instead of {{ ... }}"},
		{"secret vault", "store the value with 'cube secret set' and add a secret block"},
		{"volume_driver", "Cube only supports node-local volumes"},

		// Services and jobs
		{"consul", "Cube does not need Consul"},
		{"dynamic", "define each block explicitly"},
		{"grpc_service", "Cube only checks the server's overall health"},
		{"grpc_use_tls", "health checks do not support TLS"},
		{"identity", "Cube does not support workload identities"},
		{"memory_max", "memory is a hard limit: set it to cover the task's peak usage"},
		{"multiregion", "run the job in each cluster"},
		{"node_pool", "use a constraint on node metadata"},
		{"scaling", "use a scale block"},
	}
	for _, row := range rows {
		for key := range strings.FieldsSeq(row.keys) {
			out[key] = row.instead
		}
	}
	return out
}
