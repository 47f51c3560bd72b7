package agent

import (
	"context"
	"strconv"

	"cube/api"
)

// clientMetrics writes metrics for the client and for the instances that the caller in ctx can see.
func (a *Agent) clientMetrics(ctx context.Context, p *prometheus) error {
	_, connected := a.client.Current()
	p.gauge("cube_client_connected", "1 if the client is connected to a server, otherwise 0.", "",
		boolValue(connected))
	slots, err := a.client.InstanceMetrics(ctx)
	if err != nil {
		return err
	}
	permissions := api.PermissionsFrom(ctx)
	var cpu, memory, cpuReserved, memoryReserved, restarts []sample
	for _, m := range slots {
		var name string
		switch {
		case m.Job == "" && permissions.SeesAll():
			name = otherJobs
		case m.Job != "" && permissions.Sees(m.Job):
			name = taskLabels(m.Job, m.Task, "slot", strconv.Itoa(int(m.Slot)))
		default:
			continue
		}
		// A gap is better than a wrong value. After the agent restarts, an unmeasured instance would report no CPU
		// time, and Prometheus would then attribute all of its past usage to the next scrape interval.
		if !m.Incomplete {
			cpu = append(cpu, sample{name, m.CPU.Seconds()})
			memory = append(memory, sample{name, float64(m.Memory)})
		}
		cpuReserved = append(cpuReserved, sample{name, cores(m.Reserved.CPU)})
		memoryReserved = append(memoryReserved, sample{name, bytesOf(m.Reserved.Memory)})
		restarts = append(restarts, sample{name, float64(m.Restarts)})
	}
	p.family("cube_instance_cpu_seconds_total", "CPU time used by the instance.", "counter", cpu...)
	p.family("cube_instance_cpu_reserved_cores", "CPU reserved for the instance.", "gauge", cpuReserved...)
	p.family("cube_instance_memory_bytes", "Memory used by the instance, excluding reclaimable page cache.", "gauge",
		memory...)
	p.family("cube_instance_memory_reserved_bytes", "Memory reserved for the instance.", "gauge", memoryReserved...)
	p.family("cube_instance_restarts_total", "Number of times the instance has restarted on this node.", "counter",
		restarts...)
	return nil
}
