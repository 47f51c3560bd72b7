package command

import (
	"context"
	"fmt"
	"time"

	"cube/api"
)

// usageTimeout is the timeout for usage requests. It is slightly longer than the time that servers wait for
// unresponsive nodes.
const usageTimeout = 3 * time.Second

// usage holds per-instance CPU and memory usage. The zero value means usage is unknown.
type usage struct {
	*api.UsageReport // nil if the request failed
	err              error
	byAlloc          map[string]*api.InstanceUsage
	job              *api.Job // set if all instances are of this job
}

// readUsage fetches instance resource usage. Failures are not fatal; the command continues without usage data.
func readUsage(ctx context.Context, cluster api.Cluster, q api.UsageQuery) usage {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	report, err := cluster.Usage(ctx, q)
	if err != nil {
		return usage{err: err}
	}
	return newUsage(report)
}

func newUsage(report *api.UsageReport) usage {
	u := usage{UsageReport: report, byAlloc: make(map[string]*api.InstanceUsage, len(report.Instances))}
	for i := range report.Instances {
		if one := &report.Instances[i]; !one.At.IsZero() {
			u.byAlloc[one.Allocation] = one
		}
	}
	return u
}

// readUsageAsync is like readUsage, but reads in the background. The function it returns waits for the result.
func readUsageAsync(ctx context.Context, s *session, cluster api.Cluster, q api.UsageQuery) func() usage {
	reply := make(chan usage, 1)
	go func() { reply <- readUsage(ctx, cluster, q) }()
	return func() usage {
		u := <-reply
		s.warnIfUnknown("the use of CPU and memory", u.err)
		return u
	}
}

// unknownValue is the placeholder for a missing measurement.
const unknownValue = "-"

// cpu formats an instance's used and reserved CPU as "0.12/0.5", or "-/0.5" if the usage is unknown. It returns "-" for
// terminal instances.
func (u usage) cpu(a *api.Allocation) string {
	return u.share(a, api.FormatCPU(a.Resources.CPU), func(i *api.InstanceUsage) string {
		return cpuShare(i.CPU, a.Resources.CPU)
	})
}

// memory formats an instance's used and reserved memory, such as "88/256 MiB". If the instance is known to have no
// limit, it leaves out the reservation, which would look like one.
func (u usage) memory(a *api.Allocation) string {
	if i := u.byAlloc[a.ID]; i != nil && !a.Phase.Terminal() && u.unlimited(a) {
		return api.FormatMiB(i.Memory)
	}
	return u.share(a, api.FormatMiB(a.Resources.Memory), func(i *api.InstanceUsage) string {
		return mibShare(i.Memory, a.Resources.Memory)
	})
}

func (u usage) unlimited(a *api.Allocation) bool {
	if u.job == nil || u.job.Version != a.JobVersion {
		return false
	}
	t := u.job.Task(a.Task)
	return t != nil && t.Resources.MemoryMax == api.Unlimited
}

func (u usage) share(a *api.Allocation, reserved string, used func(*api.InstanceUsage) string) string {
	if a.Phase.Terminal() {
		return unknownValue
	}
	if i := u.byAlloc[a.ID]; i != nil {
		return used(i)
	}
	return unknownValue + "/" + reserved
}

// usageSum is the total usage of a set of instances. The resource totals only include instances with measurements.
type usageSum struct {
	used, reserved    api.Resources
	measured, running int
}

func (u usage) sum(allocs []*api.Allocation) (s usageSum) {
	for _, a := range allocs {
		if a.Phase != api.PhaseRunning {
			continue
		}
		s.running++
		if i := u.byAlloc[a.ID]; i != nil {
			s.measured++
			s.used = s.used.Add(api.Resources{CPU: i.CPU, Memory: i.Memory})
			s.reserved = s.reserved.Add(api.Resources{CPU: a.Resources.CPU, Memory: a.Resources.Memory})
		}
	}
	return s
}

// text formats the totals. It returns "" if there are no measurements.
func (s usageSum) text() string {
	if s.measured == 0 {
		return ""
	}
	line := fmt.Sprintf("Used/reserved: CPU %s, memory %s", cpuShare(s.used.CPU, s.reserved.CPU),
		mibShare(s.used.Memory, s.reserved.Memory))
	if s.measured < s.running {
		line += fmt.Sprintf(" (%d of %d measured)", s.measured, s.running)
	}
	return line
}

// notes describes missing measurements, one per line.
func (u usage) notes() (lines []string) {
	if u.UsageReport == nil {
		return nil
	}
	for _, n := range u.Silent {
		lines = append(lines, printable(fmt.Sprintf("%s: usage not available: %s", n.Name, n.Reason)))
	}
	if u.Omitted > 0 {
		lines = append(lines, fmt.Sprintf("%s not measured: usage is reported for at most %d instances",
			countOf(u.Omitted, "more instance"), api.MaxUsage))
	}
	return lines
}
