package vip

import (
	"cmp"
	"os"
	"slices"
	"strings"
)

// Sandboxes need the machine to forward packets. Docker turns forwarding on for the whole machine. Without Docker, Cube
// turns it on for each interface, and drops the packets that aren't its own. So the machine doesn't become a router.
// Cube stops dropping them as soon as another program sets net.ipv4.ip_forward.
const (
	interfaceSettings = "/proc/sys/net/ipv4/conf/"
	// forwardingForCube tells later processes who has turned forwarding on. The kernel takes any number but 0 as on.
	forwardingForCube = "2"
)

// EnsureForwarding turns on forwarding if it is needed, and returns the value for Redirect.NoRouter.
func EnsureForwarding(needed bool) (noRouter string, err error) {
	if forwardingOf("all") != "0" {
		return "", nil
	}
	for _, name := range machineInterfaces() {
		if needed && forwardingOf(name) == "0" {
			failure := setForwarding(name, forwardingForCube)
			err = cmp.Or(err, failure)
		}
		if forwardingOf(name) == forwardingForCube {
			noRouter += name + " "
		}
	}
	return noRouter, err
}

// Forwards reports whether any of the machine's interfaces forwards packets.
func Forwards() bool {
	on := func(name string) bool { return forwardingOf(name) != "0" }
	return on("all") || slices.ContainsFunc(machineInterfaces(), on)
}

// endForwarding undoes EnsureForwarding. If another client on the machine still needs forwarding, it calls
// EnsureForwarding again.
func endForwarding() (err error) {
	for _, name := range machineInterfaces() {
		if forwardingOf(name) == forwardingForCube {
			failure := setForwarding(name, "0")
			err = cmp.Or(err, failure)
		}
	}
	return err
}

func machineInterfaces() (names []string) {
	entries, _ := os.ReadDir(interfaceSettings) // If this fails, connecting a sandbox fails too, and reports it.
	for _, e := range entries {
		if name := e.Name(); name != "all" && name != "default" && !strings.HasPrefix(name, linkPrefix) {
			names = append(names, name)
		}
	}
	return names
}

func forwardingOf(name string) string {
	text, _ := os.ReadFile(interfaceSettings + name + "/forwarding") // The interface may be gone.
	return strings.TrimSpace(string(text))
}

func setForwarding(name, value string) error {
	if err := os.WriteFile(interfaceSettings+name+"/forwarding", []byte(value), 0); !os.IsNotExist(err) {
		return err
	}
	return nil
}
