package dns

import (
	"encoding/json"
	"os"
	"slices"

	"github.com/miekg/dns"
)

// resolvedStub is the address of systemd-resolved.
const resolvedStub = "127.0.0.53"

// resolverFiles are the files from which Docker takes the DNS settings of a plain container. Any may be missing.
type resolverFiles struct{ node, resolved, docker string }

// resolverFilesAt returns only the given resolv.conf, or the node's files if the path is empty.
func resolverFilesAt(path string) resolverFiles {
	if path != "" {
		return resolverFiles{node: path}
	}
	return resolverFiles{"/etc/resolv.conf", "/run/systemd/resolve/resolv.conf", "/etc/docker/daemon.json"}
}

// resolverSettings say how to resolve external names. The keys are those of Docker's daemon.json.
type resolverSettings struct {
	Servers []string `json:"dns"`
	Search  []string `json:"dns-search"`
	// lanServers are the servers behind systemd-resolved, which doesn't pass on single words and names in .local.
	lanServers []string
}

func (f resolverFiles) read() (s resolverSettings) {
	if content, err := os.ReadFile(f.docker); err == nil {
		_ = json.Unmarshal(content, &s) // Docker doesn't start with an invalid file.
	}
	if node, err := dns.ClientConfigFromFile(f.node); err == nil {
		s.Search = append(s.Search, node.Search...)
		s.Servers = append(s.Servers, node.Servers...)
	}
	if slices.Equal(s.Servers, []string{resolvedStub}) {
		if behind, err := dns.ClientConfigFromFile(f.resolved); err == nil {
			s.lanServers = behind.Servers
		}
	}
	return s
}
