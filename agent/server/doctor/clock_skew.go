package doctor

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
)

const (
	// maxSkew is the maximum tolerated clock skew. Synchronized clocks stay well below it.
	maxSkew = 2 * time.Second
	// urgentServerSkew is the skew at which a server's clock is reported as an error. It matches the one-minute
	// resolution of cron schedules.
	urgentServerSkew = time.Minute
	// urgentNodeSkew is the skew at which a node's clock is reported as an error. It leaves a safety margin, since a
	// node whose clock is three days ahead rejects the servers' certificates.
	urgentNodeSkew = day
)

// offset holds the lower and upper bounds of a machine's clock offset, relative to the server that collected the facts.
// A slow network widens the range, so a delay is never mistaken for skew.
type offset struct{ least, most time.Duration }

func offsetOf(m *Machine) offset {
	// Clamp the values reported by the node to prevent an overflow.
	const limit = 50 * 365 * day
	most := min(max(m.Facts.Clock.Sub(m.Asked), -limit), limit)
	inTransit := m.Answered.Sub(m.Asked) - min(max(m.Facts.Took, 0), limit)
	return offset{most - max(inTransit, 0), most}
}

// checkClocks compares each clock with the median of the servers' clocks. That way, if only the leader's clock is
// wrong, the finding names the leader rather than every other machine.
func checkClocks(f *Facts, found *findings) {
	unknown := func(m *Machine) bool { return m.Facts.Clock.IsZero() }
	servers := slices.DeleteFunc(responding(f.Servers), unknown)
	if len(servers) == 0 {
		return
	}
	slices.SortStableFunc(servers, func(a, b *Machine) int { return cmp.Compare(offsetOf(a).most, offsetOf(b).most) })
	median := servers[len(servers)/2]
	reference := offsetOf(median)
	skewed := warning("Clocks are out of sync",
		"Clock skew affects log order and certificate validation. On a server, it also affects schedules and expiry.",
		"Run 'timedatectl set-ntp true' on both machines, and check the result with 'timedatectl status'.")
	for _, m := range slices.DeleteFunc(f.agents(), unknown) {
		o := offsetOf(m)
		skew, direction := o.least-reference.most, "ahead of"
		if behind := reference.least - o.most; behind > skew {
			skew, direction = behind, "behind"
		}
		if skew > maxSkew {
			urgent := skew >= urgentNodeSkew || m.Node == nil && skew >= urgentServerSkew
			found.add(skewed.urgentIf(urgent), m.Name, "%s %s %s", api.Brief(skew.Round(time.Second)), direction,
				median.Name)
		}
	}
}
