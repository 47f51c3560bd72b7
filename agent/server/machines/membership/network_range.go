package membership

import (
	"net/netip"
	"slices"

	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/address"
)

// ChooseRange returns the range for the private network of a new cluster.
func (s *Service) ChooseRange() netip.Prefix {
	chosen := s.knownNetworks().FreeRange()
	if !chosen.Addr().IsPrivate() {
		s.logger.Warn("this machine's networks leave no private range free. Have your apps trust the cluster's range as a proxy, or they won't see the addresses of visitors", "range", chosen)
	}
	return chosen
}

// knownNetworks returns the networks of this machine, and the addresses of the other members.
func (s *Service) knownNetworks() model.MachineNetworks {
	list := slices.Clone(s.cfg.Networks())
	addresses := slices.Clone(s.replica.ServerAddresses())
	for n := range s.replica.Snapshot().Nodes() {
		addresses = append(addresses, n.Address)
	}
	for _, text := range addresses {
		if a := address.Of(text); a.Is4() {
			list = append(list, model.MachineNetwork{Prefix: netip.PrefixFrom(a, a.BitLen())})
		}
	}
	return list
}

// checkNetworks refuses a machine that would lose a part of its own network to the cluster's routes.
func (s *Service) checkNetworks(a *model.Applicant) error {
	current := s.replica.Snapshot().Network().Prefix()
	conflict, found := a.Networks.Conflict(current)
	if !found {
		return nil
	}
	free := slices.Concat(s.knownNetworks(), a.Networks).FreeRange()
	return api.Errorf(api.CodeConflict, `the network %s of %s overlaps the cluster's range %s. Give that machine another network, or change the range: stop all jobs, run 'cube settings show > new.hcl', set range = "%s" in that file, and run 'cube settings apply new.hcl'. Then try again`,
		conflict.Prefix, a.Name, current, free)
}
