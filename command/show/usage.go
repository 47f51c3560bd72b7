package show

import (
	"context"
	"fmt"
	"time"

	"cube/api"
	"cube/command/cli"
)

// usageTimeout is the timeout for usage requests. It is slightly longer than the time that servers wait for
// unresponsive nodes.
const usageTimeout = 3 * time.Second

// Usage holds per-instance CPU and memory usage. The zero value means usage is unknown.
type Usage struct {
	*api.UsageReport // nil if the request failed
	err              error
	ByAlloc          map[string]*api.InstanceUsage
	Job              *api.Job // set if all instances are of this job
}

// ReadUsage fetches instance resource usage. Failures are not fatal; the command continues without usage data.
func ReadUsage(ctx context.Context, cluster api.Cluster, q api.UsageQuery) Usage {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	report, err := cluster.Usage(ctx, q)
	if err != nil {
		return Usage{err: err}
	}
	return NewUsage(report)
}

// NewUsage indexes a report by allocation.
func NewUsage(report *api.UsageReport) Usage {
	u := Usage{UsageReport: report, ByAlloc: make(map[string]*api.InstanceUsage, len(report.Instances))}
	for i := range report.Instances {
		if one := &report.Instances[i]; !one.At.IsZero() {
			u.ByAlloc[one.Allocation] = one
		}
	}
	return u
}

// ReadUsageAsync is like ReadUsage, but reads in the background. The function it returns waits for the result.
func ReadUsageAsync(ctx context.Context, s *cli.Session, cluster api.Cluster, q api.UsageQuery) func() Usage {
	reply := make(chan Usage, 1)
	go func() { reply <- ReadUsage(ctx, cluster, q) }()
	return func() Usage {
		u := <-reply
		s.WarnIfUnknown("the use of CPU and memory", u.err)
		return u
	}
}

// UnknownValue is the placeholder for a missing measurement.
const UnknownValue = "-"

// CPU formats an instance's used and reserved CPU as "0.12/0.5", or "-/0.5" if the usage is unknown. It returns "-" for
// terminal instances.
func (u Usage) CPU(a *api.Allocation) string {
	return u.share(a, api.FormatCPU(a.Resources.CPU), func(i *api.InstanceUsage) string {
		return cli.CPUShare(i.CPU, a.Resources.CPU)
	})
}

// Memory formats an instance's used and reserved memory, such as "88/256 MiB". If the instance is known to have no
// limit, it leaves out the reservation, which would look like one.
func (u Usage) Memory(a *api.Allocation) string {
	i := u.ByAlloc[a.ID]
	measured := i != nil && !a.Phase.Terminal()
	if measured && u.hasNoMemoryLimit(a) {
		return api.FormatMiB(i.Memory)
	}
	return u.share(a, api.FormatMiB(a.Resources.Memory), func(i *api.InstanceUsage) string {
		return cli.MiBShare(i.Memory, a.Resources.Memory)
	})
}

func (u Usage) hasNoMemoryLimit(a *api.Allocation) bool {
	if u.Job == nil || u.Job.Version != a.JobVersion {
		return false
	}
	t := u.Job.Task(a.Task)
	return t != nil && t.Resources.MemoryMax == api.Unlimited
}

func (u Usage) share(a *api.Allocation, reserved string, used func(*api.InstanceUsage) string) string {
	if a.Phase.Terminal() {
		return UnknownValue
	}
	if i := u.ByAlloc[a.ID]; i != nil {
		return used(i)
	}
	return UnknownValue + "/" + reserved
}

// UsageSum is the total usage of a set of instances. The resource totals only include instances with measurements.
type UsageSum struct {
	Used, Reserved    api.Resources
	Measured, Running int
}

// Sum adds up the usage of the running instances among allocs.
func (u Usage) Sum(allocs []*api.Allocation) (s UsageSum) {
	for _, a := range allocs {
		if a.Phase != api.PhaseRunning {
			continue
		}
		s.Running++
		if i := u.ByAlloc[a.ID]; i != nil {
			s.Measured++
			s.Used = s.Used.Add(api.Resources{CPU: i.CPU, Memory: i.Memory})
			s.Reserved = s.Reserved.Add(api.Resources{CPU: a.Resources.CPU, Memory: a.Resources.Memory})
		}
	}
	return s
}

// Text formats the totals. It returns "" if there are no measurements.
func (s UsageSum) Text() string {
	if s.Measured == 0 {
		return ""
	}
	line := fmt.Sprintf("Used/reserved: CPU %s, memory %s", cli.CPUShare(s.Used.CPU, s.Reserved.CPU),
		cli.MiBShare(s.Used.Memory, s.Reserved.Memory))
	if s.Measured < s.Running {
		line += fmt.Sprintf(" (%d of %d measured)", s.Measured, s.Running)
	}
	return line
}

// Notes describes missing measurements, one per line.
func (u Usage) Notes() (lines []string) {
	if u.UsageReport == nil {
		return nil
	}
	for _, n := range u.Silent {
		lines = append(lines, cli.Printable(fmt.Sprintf("%s: usage not available: %s", n.Name, n.Reason)))
	}
	if u.Omitted > 0 {
		lines = append(lines, fmt.Sprintf("%s not measured: usage is reported for at most %d instances",
			cli.CountOf(u.Omitted, "more instance"), api.MaxUsage))
	}
	return lines
}
