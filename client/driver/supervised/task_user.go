package supervised

import (
	"fmt"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// credentialOf parses a task's user: a name or UID, optionally followed by :GID. It returns nil if the program runs
// as the agent's user. Only root can run programs as another user.
func credentialOf(name string, moreGroups ...uint32) (*syscall.Credential, error) {
	if name == "" {
		return nil, nil
	}
	who, group, grouped := strings.Cut(name, ":")
	u, err := lookupUser(who)
	if err != nil {
		return nil, err
	}
	if grouped {
		u.Gid = group
	}
	uid, err := strconv.ParseUint(u.Uid, 10, 32)
	if err != nil {
		return nil, fmt.Errorf("failed to run as %s: %w", name, err)
	}
	gid, err := strconv.ParseUint(u.Gid, 10, 32)
	if err != nil {
		return nil, fmt.Errorf("failed to run as %s: the group must be a numeric ID: %w", name, err)
	}
	if int(uid) == os.Getuid() && !grouped {
		return nil, nil
	}
	if os.Getuid() != 0 {
		return nil, fmt.Errorf("failed to run as %s: the agent must run as root", name)
	}
	c := &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid), Groups: slices.Clone(moreGroups)}
	if ids, err := u.GroupIds(); err == nil && !grouped {
		for _, id := range ids {
			if n, err := strconv.ParseUint(id, 10, 32); err == nil {
				c.Groups = append(c.Groups, uint32(n))
			}
		}
	}
	return c, nil
}

// UserID implements driver.HostUsers.
func (d *Driver) UserID(name string) (int, error) {
	c, err := credentialOf(name)
	if c == nil {
		return os.Geteuid(), err
	}
	return int(c.Uid), nil
}

// lookupUser finds a user by name or UID. A UID does not have to exist on the machine.
func lookupUser(who string) (*user.User, error) {
	if u, err := user.Lookup(who); err == nil {
		return u, nil
	}
	if _, err := strconv.ParseUint(who, 10, 32); err == nil {
		if u, err := user.LookupId(who); err == nil {
			return u, nil
		}
		return &user.User{Uid: who, Gid: who, Username: who, HomeDir: "/"}, nil
	}
	return nil, fmt.Errorf("user %s does not exist on this node", who)
}
