package docker

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"cube/client/driver"
)

const resolvConfHeader = "# Written by Cube\n"

// updateResolvConf points a running container to the given DNS server, or to the host's name servers if dns is nil.
// The "created" argument lists the servers that the container was created with. If they are still correct, the file is
// left as Docker or the task wrote it.
func updateResolvConf(id, path string, created []string, dns *driver.DNS) error {
	// If something is mounted at /etc/resolv.conf, Docker reports the source of that mount instead of its own file.
	if !strings.Contains(path, "/"+id+"/") {
		return nil
	}
	// Without O_NONBLOCK, the container could stall this call by taking a lease on the file.
	f, err := os.OpenFile(path, os.O_RDWR|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	header := make([]byte, len(resolvConfHeader))
	_, _ = f.ReadAt(header, 0) // a short read means that the file has no header
	var servers []string
	var content string
	if dns == nil {
		content = hostResolvConf("/etc/resolv.conf", "/run/systemd/resolve/resolv.conf")
	} else {
		servers = []string{dns.Server.String()}
		content = fmt.Sprintf("nameserver %s\nsearch %s\noptions %s\n", dns.Server, strings.Join(dns.Search, " "),
			strings.Join(dns.Options, " "))
	}
	if content == "" || string(header) != resolvConfHeader && slices.Equal(created, servers) {
		return nil
	}
	// The file is bind-mounted into the container, so it must be updated in place.
	n, err := f.WriteString(resolvConfHeader + content)
	return errors.Join(err, f.Truncate(int64(n)))
}

// hostResolvConf returns the contents of the first file that lists a name server reachable from containers, with
// unreachable servers removed. It returns "" if there is no such file.
func hostResolvConf(paths ...string) string {
	for _, path := range paths {
		content, _ := os.ReadFile(path) // a missing file is treated as empty
		var kept strings.Builder
		found := false
		for line := range strings.Lines(string(content)) {
			if words := strings.Fields(line); len(words) > 1 && words[0] == "nameserver" {
				if server, _ := netip.ParseAddr(words[1]); !server.Is4() || server.IsLoopback() {
					continue
				}
				found = true
			}
			kept.WriteString(line)
		}
		if found {
			return kept.String()
		}
	}
	return ""
}
