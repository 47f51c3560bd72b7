package config

import "reflect"

// Every key of a configuration file belongs to one of the two tables in this file. A row for a block covers all of its
// keys. Keep the list in website/docs/reference/configuration.md up to date.

// sameFunc reports whether two configurations have the same value for a key.
type sameFunc func(a, b *Config) bool

// reloadableKey is a key that a running agent can change.
type reloadableKey struct {
	name  string
	same  sameFunc
	apply func(Target, *Config)
}

func reloadableKeys() []reloadableKey {
	return []reloadableKey{
		{"log_level", sameValue(func(c *Config) any { return c.LogLevel }), Target.ApplyLogLevel},
		{"client.logs", sameLogs, Target.ApplyLogs},
		{"client.meta", sameValue(func(c *Config) any { return c.Client.Meta }), Target.ApplyNodeSettings},
		{"client.reserved", sameValue(func(c *Config) any { return c.Client.Reserved }), Target.ApplyNodeSettings},
		{"client.device", sameValue(func(c *Config) any { return c.Client.Devices }), Target.ApplyNodeSettings},
		{"client.volume", sameValue(func(c *Config) any { return c.Client.Volumes }), Target.ApplyNodeSettings},
		{"client.host_access", sameValue(func(c *Config) any { return c.Client.Access.Host }),
			Target.ApplyNodeSettings},
		{"client.sandbox", sameValue(func(c *Config) any { return c.Client.Access.Sandbox }), Target.ApplyNodeSettings},
		{"client.docker_runtimes", sameValue(func(c *Config) any { return c.Client.Access.Runtimes }),
			Target.ApplyNodeSettings},
		{"client.raw_exec", sameValue(func(c *Config) any { return c.Client.Access.RawExec }),
			Target.ApplyNodeSettings},
		{"client.registry", sameValue(func(c *Config) any { return c.Client.Access.Registries }),
			Target.ApplyNodeSettings},
	}
}

// restartKey is a key that the agent only reads when it starts.
type restartKey struct {
	name string
	same sameFunc
}

func restartKeys() []restartKey {
	return []restartKey{
		{"name", sameValue(func(c *Config) any { return c.Name })},
		{"datacenter", sameValue(func(c *Config) any { return c.Datacenter })},
		{"data_dir", sameValue(func(c *Config) any { return c.DataDir })},
		{"bind", sameValue(func(c *Config) any { return c.Bind })},
		{"advertise", sameValue(func(c *Config) any { return c.Advertise })},
		{"http", sameValue(func(c *Config) any { return c.HTTP })},
		{"invite", sameValue(func(c *Config) any { return c.Invitation })},
		{"invite_file", sameValue(func(c *Config) any { return c.InviteFile })},
		{"join", sameValue(func(c *Config) any { return c.Join })},
		{"log_json", sameValue(func(c *Config) any { return c.LogJSON })},
		{"debug", sameValue(func(c *Config) any { return c.Debug })},
		{"ui", sameValue(func(c *Config) any { return c.DisableUI })},

		{"server.enabled", sameValue(func(c *Config) any { return c.Server.Enabled })},
		{"server.bootstrap_expect", sameValue(func(c *Config) any { return c.Server.BootstrapExpect })},
		{"server.bootstrap_key_file", sameValue(func(c *Config) any { return c.Server.BootstrapKeyFile })},
		{"server.raft_multiplier", sameValue(func(c *Config) any { return c.Server.RaftMultiplier })},
		{"server.image_store_size", sameValue(func(c *Config) any { return c.Server.ImageStoreSize })},

		{"client.enabled", sameValue(func(c *Config) any { return c.Client.Enabled })},
		// Only the list of namespaces is reloadable. Turning the driver on or off is not.
		{"client.raw_exec", sameValue(func(c *Config) any { return c.Client.RawExec })},
		{"client.sandbox", sameValue(func(c *Config) any { return c.Client.Sandbox })},
		{"client.image_gc.enabled", sameValue(func(c *Config) any { return c.Client.KeepImages })},
		{"client.image_gc.interval", sameValue(func(c *Config) any { return c.Client.ImageGCInterval })},

		{"edge.enabled", sameValue(func(c *Config) any { return [2]bool{c.Edge.Enabled, c.NeverEdge} })},
		{"edge.bind", sameValue(func(c *Config) any { return c.Edge.Bind })},
		{"edge.http_port", sameValue(func(c *Config) any { return c.Edge.HTTPPort })},
		{"edge.https_port", sameValue(func(c *Config) any { return c.Edge.HTTPSPort })},
		{"edge.trusted_proxies", sameValue(func(c *Config) any { return c.Edge.TrustedProxies })},
		{"edge.public_addresses", sameValue(func(c *Config) any { return c.Edge.PublicAddresses })},
		{"edge.proxy_protocol", sameValue(func(c *Config) any { return c.Edge.ProxyProtocol })},
	}
}

// sameValue compares plain data. It doesn't work for values that contain functions, such as an x509.CertPool.
func sameValue(value func(*Config) any) sameFunc {
	return func(a, b *Config) bool { return reflect.DeepEqual(value(a), value(b)) }
}

func sameLogs(a, b *Config) bool {
	return a.Client.Logs.Equal(b.Client.Logs) && a.Client.LogLimits == b.Client.LogLimits
}
