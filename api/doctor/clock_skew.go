package doctor

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
)

const (
	// maxSkew is far more than the error of any clock that is synchronized.
	maxSkew = 2 * time.Second
	// urgentServerSkew is the resolution of a periodic job's schedule.
	urgentServerSkew = time.Minute
	// urgentNodeSkew leaves time to act: a node whose clock is three days ahead rejects the servers' certificates.
	urgentNodeSkew = day
)

// offset is the range in which a machine's clock offset must lie, relative to the server that collected the facts. A
// slow network widens the range, so a delay is never mistaken for skew.
type offset struct{ least, most time.Duration }

func offsetOf(m *Machine) offset {
	// The limit keeps a node from causing an overflow.
	const limit = 50 * 365 * day
	most := min(max(m.Facts.Clock.Sub(m.Asked), -limit), limit)
	inTransit := m.Answered.Sub(m.Asked) - min(max(m.Facts.Took, 0), limit)
	return offset{most - max(inTransit, 0), most}
}

// checkClocks compares each clock with the median of the servers' clocks. If only the leader's clock is wrong, the
// finding then names the leader instead of every other machine.
func checkClocks(f *Facts, found *findings) {
	unknown := func(m *Machine) bool { return m.Facts.Clock.IsZero() }
	servers := slices.DeleteFunc(responding(f.Servers), unknown)
	if len(servers) == 0 {
		return
	}
	slices.SortStableFunc(servers, func(a, b *Machine) int { return cmp.Compare(offsetOf(a).most, offsetOf(b).most) })
	median := servers[len(servers)/2]
	reference := offsetOf(median)
	skewed := warning("Clocks disagree",
		"A wrong clock mixes up logs and certificate checks. On a server, it also shifts schedules and expiry times.",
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
