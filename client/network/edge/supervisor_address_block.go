package edge

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"syscall"

	"cube/api"
	"cube/client/driver"
	"cube/client/network/edge/vip"
)

// claimBlock reserves an address block for this node. If that fails, it records the reason and returns the zero value.
func (s *Supervisor) claimBlock(network api.Network) (prefix netip.Prefix) {
	var block *vip.Block
	err := s.makeDir()
	if err == nil {
		block, err = vip.Claim(vip.Config{Dir: s.cfg.Dir, Network: network})
	}
	problem := ""
	switch {
	case err == nil:
		prefix = block.Prefix()
	case errors.Is(err, os.ErrPermission) && os.Geteuid() != 0:
		problem = "the agent is not running as root. Start it with sudo" + driver.Unprotected
	case unsupported(err) || s.cfg.Dev:
		problem = describeNamesError(err) + driver.Unprotected
	default:
		problem = err.Error()
	}
	s.setNamesProblem(&s.blockProblem, problem)
	s.change(func() { s.blockErr = err })
	return prefix
}

// unsupported reports whether an error means that this agent can never have a block. See withoutRules for that
// case. After any other error, instances don't start.
func unsupported(err error) bool {
	errno, _ := errors.AsType[syscall.Errno](err)
	switch errno {
	case syscall.EPERM, syscall.EACCES, syscall.EPROTONOSUPPORT, syscall.EOPNOTSUPP, syscall.EAFNOSUPPORT,
		syscall.EINVAL:
		return true
	}
	return err != nil && os.Geteuid() != 0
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
	return vip.Release(vip.Config{Dir: s.cfg.Dir})
}
