package wording

import (
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/api/reason"
)

// remedy describes the change that would let the node run an instance, such as "if the task requested 256 MiB less
// memory". It returns "" if no change is needed, or none would help.
func remedy(d *api.NodeDiagnosis) string {
	if lacksData(d) {
		return ""
	}
	var less, without, conditions []string
	for i := range d.Failures {
		f := &d.Failures[i]
		if reason.Has(f.Seen, reason.NamespaceDenied, reason.VolumeDenied) {
			conditions = append(conditions, "the node allowed the job's namespace to use "+Filter(f.Filter))
			continue
		}
		missing := formatAmount(f.Kind, f.Need-f.Least)
		switch f.Kind {
		case api.FilterReady:
			conditions = append(conditions, "the node were ready")
		case api.FilterDriver:
			conditions = append(conditions, "its "+f.Name+" driver could run the task")
		case api.FilterAllow:
			conditions = append(conditions, `the node could enforce "allow"`)
		case api.FilterPreviewRoom:
			conditions = append(conditions, "its disk had more room")
		case api.FilterDatacenter:
			conditions = append(conditions, "the job allowed datacenter "+Seen(&f.FilterResult))
		case api.FilterDynamicPorts:
			less = append(less, missing+" fewer dynamic ports")
		case api.FilterCPU, api.FilterMemory, api.FilterDisk:
			less = append(less, missing+" less "+resource(f.Filter))
		case api.FilterPort:
			without = append(without, "static port "+f.Name)
		case api.FilterDevice, api.FilterFreeDevice:
			without = append(without, "device "+f.Name)
		case api.FilterQuota:
			conditions = append(conditions, "namespace "+f.Name+" had enough quota")
		case api.FilterWriteLock:
			conditions = append(conditions, "shared directory "+f.Name+" had no other writer")
		case api.FilterFreeVolume:
			conditions = append(conditions, "volume "+f.Name+" were free")
		case api.FilterVolume:
			conditions = append(conditions, volumeRemedy(f))
		default:
			without = append(without, Filter(f.Filter))
		}
	}
	var task []string
	if len(less) > 0 {
		task = append(task, "requested "+strings.Join(less, " and "))
	}
	if len(without) > 0 {
		task = append(task, "did not require "+strings.Join(without, " or "))
	}
	if len(task) > 0 {
		conditions = append([]string{"the task " + strings.Join(task, " and ")}, conditions...)
	}
	if len(conditions) == 0 {
		return ""
	}
	return "if " + strings.Join(conditions, ", and ")
}

// lacksData reports whether the instance's data is on another node. Such a node is no near miss, whatever else fits.
func lacksData(d *api.NodeDiagnosis) bool {
	return slices.ContainsFunc(d.Failures, func(f api.FilterFailure) bool {
		return f.Kind == api.FilterVolumeData || f.Kind == api.FilterHostPath
	})
}

func volumeRemedy(f *api.FilterFailure) string {
	if parts := reason.Parts(f.Seen); len(parts) > 0 && parts[0].Is(reason.VolumeMissing) {
		return "the node had volume " + f.Name
	}
	if reason.Has(f.Seen, reason.VolumeOutdated) {
		return "volume " + f.Name + " had its latest data"
	}
	if reason.Has(f.Seen, reason.VolumeMoving) {
		return "volume " + f.Name + " were not being moved"
	}
	return "volume " + f.Name + " allowed the requested access mode"
}

// volumeLimit describes how the task's volumes restrict placement, such as "Limited to n2 by volume data". It returns
// "" if the task has no volumes or they exist on every node.
func volumeLimit(d *api.TaskDiagnosis) string {
	var volumes []string
	for _, f := range d.Filters {
		if f.Kind == api.FilterVolume {
			volumes = append(volumes, f.Name)
		}
	}
	lacksVolume := func(f api.FilterFailure) bool {
		return f.Kind == api.FilterVolume || f.Kind == api.FilterVolumeData
	}
	var left []string
	for i := range d.Nodes {
		if !slices.ContainsFunc(d.Nodes[i].Failures, lacksVolume) {
			left = append(left, d.Nodes[i].Name)
		}
	}
	if len(volumes) == 0 || len(left) == len(d.Nodes) {
		return ""
	}
	by := "volume " + volumes[0]
	if len(volumes) > 1 {
		by = "volumes " + strings.Join(volumes, " and ")
	}
	const named = 5
	slices.Sort(left)
	switch {
	case len(left) == 0 && d.Filters[0].Kind == api.FilterVolumeData:
		// Don't claim that no node has the volume. Other nodes may have a volume with the same name but different data.
		return ""
	case len(left) == 0:
		return "No node has " + by
	case len(left) > named:
		return fmt.Sprintf("Limited to %d of %d nodes by %s", len(left), len(d.Nodes), by)
	}
	return "Limited to " + strings.Join(left, ", ") + " by " + by
}
