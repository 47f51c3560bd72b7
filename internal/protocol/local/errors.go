package local

import (
	"errors"
	"fmt"
)

// ErrNoSocket is returned by Dial if the address belongs to another machine or no agent is listening on it.
var ErrNoSocket = errors.New("no local agent is listening on that address")

// UntrustedError is returned by Dial if the only socket for the address belongs to another, unprivileged user. Any user
// can create such a socket and impersonate an agent.
type UntrustedError struct {
	Path string
	UID  int
}

func (e *UntrustedError) Error() string {
	return fmt.Sprintf("the agent is run by another user, %s", UserName(e.UID))
}
