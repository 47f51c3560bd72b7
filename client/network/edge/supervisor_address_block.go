package edge

import (
	"errors"
	"net/netip"
	"os"
	"syscall"

	"cube/api"
	"cube/api/reason"
	"cube/client/network/edge/vip"
)

// claimBlock reserves an address block for this node. If that fails, it records the reason and returns the zero value.
func (s *Supervisor) claimBlock(network api.Network) (prefix netip.Prefix) {
	var block *vip.Block
	err := s.makeDir()
	if err == nil {
		block, err = vip.Claim(vip.Config{Dir: s.cfg.Dir, Network: network})
	}
	var problem reason.Reason
	switch {
	case err == nil:
		prefix = block.Prefix()
	case errors.Is(err, os.ErrPermission) && os.Geteuid() != 0:
		problem = reason.Unprotected.New(reason.AgentNotRoot.New())
	case unsupported(err) || s.cfg.Dev:
		problem = reason.Unprotected.New(describeNamesError(err))
	default:
		problem = reason.FromText(err.Error())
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
func describeNamesError(err error) reason.Reason {
	var errno syscall.Errno
	errors.As(err, &errno)
	switch errno {
	case syscall.EPERM:
		return reason.NeedsNetAdmin.New(err)
	case syscall.EPROTONOSUPPORT, syscall.EOPNOTSUPP, syscall.EAFNOSUPPORT, syscall.EINVAL, syscall.ENOENT:
		return reason.NeedsNftables.New(err)
	}
	return reason.FromText(err.Error())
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
