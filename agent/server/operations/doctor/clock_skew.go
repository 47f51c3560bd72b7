package doctor

import (
	"cmp"
	"slices"
	"time"

	"cube/api/brief"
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
	checkClusterTime(f.ClusterOffset, servers, found)
	median := servers[len(servers)/2]
	reference := offsetOf(median)
	skewed := warning("Clocks are out of sync",
		"Clock skew affects log order and certificate validation. Schedules and expiry follow most servers.",
		"Run 'timedatectl set-ntp true' on both machines, and check the result with 'timedatectl status'.")
	for _, m := range slices.DeleteFunc(f.agents(), unknown) {
		o := offsetOf(m)
		skew, direction := o.least-reference.most, "ahead of"
		if behind := reference.least - o.most; behind > skew {
			skew, direction = behind, "behind"
		}
		if skew > maxSkew {
			isServer := m.Node == nil
			urgent := skew >= urgentNodeSkew || (isServer && skew >= urgentServerSkew)
			found.add(skewed.urgentIf(urgent), m.Name, "%s %s %s", brief.Duration(skew.Round(time.Second)), direction,
				median.Name)
		}
	}
}

// checkClusterTime reports if no server's clock shows the cluster's time.
func checkClusterTime(cluster time.Duration, servers []*Machine, found *findings) {
	agrees := func(m *Machine) bool {
		o := offsetOf(m)
		return o.least-maxSkew <= cluster && cluster <= o.most+maxSkew
	}
	if slices.ContainsFunc(servers, agrees) {
		return
	}
	jumped := warning("The servers' clocks differ from the cluster's time",
		"If most servers agree for 30 seconds, the cluster follows them. Tokens and images may then expire early.",
		"Check the time with 'timedatectl status'. If it is wrong, run 'timedatectl set-ntp true'.")
	for _, m := range servers {
		skew, direction := offsetOf(m).most-cluster, "ahead of"
		if skew < 0 {
			skew, direction = -skew, "behind"
		}
		found.add(jumped.urgentIf(skew >= urgentServerSkew), m.Name, "%s %s the cluster",
			brief.Duration(skew.Round(time.Second)), direction)
	}
}
