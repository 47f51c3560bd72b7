package agent

import (
	"os"
	"strings"
)

// bootID returns a value for api.Node.BootID, or "" if there is none. A system container shares its host's kernel, so
// the ID also has the start time of process 1.
func bootID() string {
	kernel, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	id := strings.TrimSpace(string(kernel))
	stat, _ := os.ReadFile("/proc/1/stat") // may be hidden from an agent that is not root
	// The start time is the 20th field after the program's name, which can contain anything.
	if fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:])); len(fields) >= 20 {
		id += "/" + fields[19]
	}
	return id
}
