package metrics

import (
	"context"
	"strconv"

	"cube/api"
)

// clientMetrics adds metrics for the client and for the instances that the caller in ctx can see.
func (e *Exporter) clientMetrics(ctx context.Context, s *scrape) error {
	_, connected := e.client.Current()
	s.gauge("cube_client_connected", "1 if the client is connected to a server, otherwise 0.", boolValue(connected))
	slots, err := e.client.InstanceMetrics(ctx)
	if err != nil {
		return err
	}
	cpu := s.counters("cube_instance_cpu_seconds_total", "CPU time used by the instance.")
	cpuReserved := s.gauges("cube_instance_cpu_reserved_cores", "CPU reserved for the instance.")
	memory := s.gauges("cube_instance_memory_bytes", "Memory used by the instance, excluding reclaimable page cache.")
	memoryReserved := s.gauges("cube_instance_memory_reserved_bytes", "Memory reserved for the instance.")
	restarts := s.counters("cube_instance_restarts_total", "Number of times the instance has restarted on this node.")
	permissions := api.PermissionsFrom(ctx)
	for _, m := range slots {
		if m.Job == "" && !permissions.SeesAll() {
			continue
		}
		if m.Job != "" && !permissions.Sees(m.Job) {
			continue
		}
		name := taskLabels(m.Job, m.Task, "slot", strconv.Itoa(int(m.Slot)))
		// A gap is better than a wrong value. After the agent restarts, an unmeasured instance would report no CPU
		// time, and Prometheus would then attribute all of its past usage to the next scrape interval.
		if !m.Incomplete {
			cpu.add(m.CPU.Seconds(), name)
			memory.add(float64(m.Memory), name)
		}
		cpuReserved.add(cores(m.Reserved.CPU), name)
		memoryReserved.add(bytesOf(m.Reserved.Memory), name)
		restarts.add(float64(m.Restarts), name)
	}
	return nil
}
