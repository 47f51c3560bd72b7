package edge

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"syscall"

	"cube/client/edge/vip"
)

func (s *Supervisor) blockConfig() vip.Config {
	return vip.Config{Dir: s.cfg.Dir, Range: s.cfg.ServiceRange}
}

// claimBlock reserves an address block for this node in the service range. If that fails, it records the reason and
// returns the zero value.
func (s *Supervisor) claimBlock() (prefix netip.Prefix) {
	var block *vip.Block
	err := s.makeDir()
	if err == nil {
		block, err = vip.Claim(s.blockConfig())
	}
	problem := ""
	switch {
	case err == nil:
		prefix = block.Prefix()
	case errors.Is(err, os.ErrPermission) && os.Geteuid() != 0:
		problem = "the agent is not running as root. Start it with sudo"
	default:
		problem = describeNamesError(err)
	}
	s.setNamesProblem(&s.blockProblem, problem)
	return prefix
}

// describeNamesError adds a suggested fix to kernel errors.
func describeNamesError(err error) string {
	var errno syscall.Errno
	errors.As(err, &errno)
	switch errno {
	case syscall.EPERM:
		return fmt.Sprintf("%v. Give the agent the CAP_NET_ADMIN capability", err)
	case syscall.EPROTONOSUPPORT, syscall.EOPNOTSUPP, syscall.EAFNOSUPPORT, syscall.EINVAL, syscall.ENOENT:
		return fmt.Sprintf("%v. Check that the kernel supports nftables with NAT, and restart the agent", err)
	}
	return err.Error()
}

// releaseBlock releases the node's address block and removes any nftables rules left behind by a killed process.
func (s *Supervisor) releaseBlock() error {
	s.mu.Lock()
	claimed := s.needed && s.blockProblem == ""
	s.mu.Unlock()
	if !claimed {
		return nil
	}
	return vip.Release(s.blockConfig())
}
