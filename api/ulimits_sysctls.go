package api

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Ulimit is a process limit, in the units of setrlimit(2). A value of -1 means unlimited.
type Ulimit struct {
	Name       string
	Soft, Hard int64
}

// ulimitNames omits nice and rtprio, with which a container could take CPU time that others have reserved.
var ulimitNames = [...]string{"core", "cpu", "data", "fsize", "locks", "memlock", "nofile", "nproc", "stack"}

// maxOpenFiles is the kernel's default for fs.nr_open. A container with a higher limit fails to start.
const maxOpenFiles = 1 << 20

// ParseUlimits parses the value of the ulimits option. The result is sorted by name.
func ParseUlimits(option any) ([]Ulimit, error) {
	values, _ := OptionStringMap(option)
	var limits []Ulimit
	for _, name := range sortedKeys(values) {
		if !slices.Contains(ulimitNames[:], name) {
			return nil, fmt.Errorf("cannot set %.40q: use one of %s", name, strings.Join(ulimitNames[:], ", "))
		}
		softText, hardText, both := strings.Cut(values[name], ":")
		if !both {
			hardText = softText
		}
		soft, softOK := parseUlimit(softText)
		hard, hardOK := parseUlimit(hardText)
		// The limits are compared as unsigned numbers, which makes -1 (unlimited) the largest value.
		switch {
		case !softOK || !hardOK:
			return nil, fmt.Errorf(`must set %s to a number, "unlimited" or "soft:hard", got %.40q`, name, values[name])
		case uint64(soft) > uint64(hard):
			return nil, fmt.Errorf("must not set the soft limit of %s above its hard limit, got %.40q", name,
				values[name])
		case name == "nofile" && uint64(hard) > maxOpenFiles:
			return nil, fmt.Errorf("must set nofile to at most %d, got %.40q", maxOpenFiles, values[name])
		}
		limits = append(limits, Ulimit{Name: name, Soft: soft, Hard: hard})
	}
	return limits, nil
}

func parseUlimit(text string) (n int64, ok bool) {
	if text == "unlimited" {
		return -1, true
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil && n >= -1
}

// safeSysctls belong to a container's own network or IPC namespace, and whatever they allow it to allocate counts
// toward its memory limit. The list extends the one that Kubernetes considers safe with what databases ask for.
var safeSysctls = [...]string{
	"kernel.msgmax", "kernel.msgmnb", "kernel.msgmni", "kernel.sem", "kernel.shm_rmid_forced", "kernel.shmall",
	"kernel.shmmax", "kernel.shmmni",
	"net.core.somaxconn",
	"net.ipv4.ip_local_port_range", "net.ipv4.ip_local_reserved_ports", "net.ipv4.ip_unprivileged_port_start",
	"net.ipv4.ping_group_range", "net.ipv4.tcp_fin_timeout", "net.ipv4.tcp_keepalive_intvl",
	"net.ipv4.tcp_keepalive_probes", "net.ipv4.tcp_keepalive_time", "net.ipv4.tcp_max_syn_backlog",
	"net.ipv4.tcp_retries2", "net.ipv4.tcp_rmem", "net.ipv4.tcp_syncookies", "net.ipv4.tcp_tw_reuse",
	"net.ipv4.tcp_wmem",
	"net.ipv6.conf.all.disable_ipv6", "net.ipv6.conf.default.disable_ipv6", "net.ipv6.conf.lo.disable_ipv6",
	// Forwarding is safe, because the node drops packets that a container sends with a foreign source address. The node
	// can't check ARP in that way, so proxy_arp is not listed.
	"net.ipv4.conf.all.forwarding", "net.ipv4.conf.all.rp_filter", "net.ipv4.conf.all.src_valid_mark",
	"net.ipv4.ip_forward", "net.ipv6.conf.all.forwarding", "net.ipv6.conf.default.forwarding",
}

// SafeSysctl reports whether a task may set the kernel parameter without host access.
func SafeSysctl(name string) bool { return slices.Contains(safeSysctls[:], name) }

func checkSysctls(option any) error {
	values, _ := OptionStringMap(option)
	for _, name := range sortedKeys(values) {
		if SafeSysctl(name) {
			value := values[name]
			if value == "" || len(value) > 256 || strings.Trim(value, "0123456789 ,-") != "" {
				return fmt.Errorf("must set %s to one or more numbers, got %.40q", name, value)
			}
			continue
		}
		// These belong to the container too, but setting them counts as host access.
		perContainer := strings.HasPrefix(name, "net.") || strings.HasPrefix(name, "fs.mqueue.") ||
			name == "kernel.domainname"
		if !perContainer {
			return fmt.Errorf("cannot set %.80q for one container: set it on the node with 'sysctl -w'", name)
		}
	}
	return nil
}
