package api

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Values of network_mode, and of the options for the other kernel namespaces.
const (
	ModeHost = "host"
	ModeNone = "none"
)

// NoNewPrivileges is the security option that a container has unless it sets allow_setuid.
const NoNewPrivileges = "no-new-privileges"

// NetworkModeOf returns ModeHost, ModeNone, "task:NAME", or "" for a container with a network of its own.
func NetworkModeOf(config map[string]any) string {
	mode, _ := config["network_mode"].(string)
	return mode
}

// SplitSecurityOption returns the name and the value of an entry of security_opt. Docker accepts two separators.
func SplitSecurityOption(entry string) (name, value string) {
	if i := strings.IndexAny(entry, "=:"); i >= 0 {
		return entry[:i], entry[i+1:]
	}
	return entry, ""
}

// DeviceFile is an entry of the devices option.
type DeviceFile struct{ Path, Destination, Permissions string }

// ParseDeviceFile parses path[:destination][:permissions].
func ParseDeviceFile(entry string) (d DeviceFile, ok bool) {
	parts := strings.Split(entry, ":")
	d = DeviceFile{Path: parts[0], Permissions: "rwm"}
	last := parts[len(parts)-1]
	isPermissions := last != "" && strings.Trim(last, "rwm") == ""
	if len(parts) > 1 && isPermissions {
		d.Permissions = last
		parts = parts[:len(parts)-1]
	}
	d.Destination = parts[len(parts)-1]
	return d, len(parts) <= 2 && path.IsAbs(d.Path) && path.IsAbs(d.Destination)
}

// checkDockerOption checks the form of the values that Cube passes on to Docker.
func checkDockerOption(option string, value any) error {
	for _, entry := range optionEntries(value) {
		// Skip values with variables: the node checks them after it has filled them in. The *_mode options can't have
		// variables, because the servers need their values.
		if strings.Contains(entry, "${") && !strings.HasSuffix(option, "_mode") {
			continue
		}
		if form, ok := hasDockerForm(option, entry); !ok {
			return fmt.Errorf("must be %s, got %.80q", form, entry)
		}
	}
	return nil
}

func hasDockerForm(option, entry string) (form string, ok bool) {
	oneOf := func(values ...string) (string, bool) {
		return `"` + strings.Join(values, `" or "`) + `"`, slices.Contains(values, entry)
	}
	switch option {
	case "network_mode":
		task, shares := strings.CutPrefix(entry, modeTask)
		namesTask := shares && CheckName(task) == nil
		return `"host", "none" or "task:NAME"`, entry == ModeHost || entry == ModeNone || namesTask
	case "pid_mode", "userns_mode", "uts_mode":
		return oneOf(ModeHost)
	case "cgroupns_mode":
		return oneOf(ModeHost, "private")
	case "ipc_mode":
		return oneOf(ModeHost, "private", "shareable", ModeNone)
	case "cpuset":
		return `cores such as "0-3" or "0,2"`, strings.Trim(entry, "0123456789,-") == ""
	case "devices":
		_, ok := ParseDeviceFile(entry)
		return "/path[:/destination][:rwm]", ok
	case "dns":
		_, err := netip.ParseAddr(entry)
		return "IP addresses", err == nil
	case "dns_options", "dns_search", "cap_add", "group_add":
		return "single words", entry != "" && !strings.ContainsFunc(entry, unicode.IsSpace)
	case "host_paths":
		parts := strings.Split(entry, ":")
		return "/path:/destination[:options]", inRange(len(parts), 2, 3) && path.IsAbs(parts[0]) && path.IsAbs(parts[1])
	case "pids_limit":
		return "a positive number, or -1 for no limit", entry == "-1" || entry[0] != '-'
	case "security_opt":
		return hasSecurityForm(entry)
	}
	return "", true
}

func hasSecurityForm(entry string) (form string, ok bool) {
	name, value := SplitSecurityOption(entry)
	switch name {
	case NoNewPrivileges:
		_, err := strconv.ParseBool(value)
		return NoNewPrivileges + "[=true|false]", entry == name || err == nil
	case "seccomp":
		return "seccomp= with unconfined, builtin or a profile's JSON",
			value == "unconfined" || value == "builtin" || json.Valid([]byte(value))
	default:
		return "name=value", value != ""
	}
}
