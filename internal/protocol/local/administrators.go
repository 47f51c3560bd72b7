package local

import (
	"os"
	"strconv"
)

// IsOwner reports whether uid already controls this process, meaning that it is root, the current user, or the user who
// ran sudo.
func IsOwner(uid int) bool {
	return uid == 0 || uid == os.Geteuid() || os.Getenv("SUDO_UID") == strconv.Itoa(uid)
}
