package volumes

import (
	"fmt"
	"slices"

	"cube/agent/server/core/view"
	"cube/agent/server/security/access"
	"cube/api"
	"cube/fsm"
)

// seesVolumeView is like SeesVolume. If the volume no longer exists, ownership is inferred from the jobs that used it.
func seesVolumeView(p *api.Permissions, v *api.VolumeView) bool {
	if p.SeesAll() || v.Deleted() {
		return true
	}
	if !v.Gone && view.SeesVolume(p, &v.NodeVolume) {
		return true
	}
	return slices.ContainsFunc(volumeJobs(v), p.Sees)
}

// volumeJobs returns the jobs that use v or have data in it.
func volumeJobs(v *api.VolumeView) (jobs []string) {
	for _, c := range v.Claims {
		jobs = append(jobs, c.Job)
	}
	for _, b := range v.Bindings {
		jobs = append(jobs, b.Job)
	}
	return jobs
}

// authorizeVolume checks that the caller has a capability for changing v. A volume that was created for a namespace
// is managed by the users of that namespace. All other volumes are treated as part of their node.
func authorizeVolume(p *api.Permissions, c api.Capability, v *api.VolumeView) error {
	namespaces := volumeNamespaces(v)
	isHidden := func(namespace string) bool { return !p.Allows(api.CapRead, namespace) }
	switch {
	case p.Allows(api.CapNode, api.AllNamespaces):
		return nil
	case !v.Gone && v.IsConfigured(), slices.ContainsFunc(namespaces, isHidden):
		return fmt.Errorf("volume %s is a host volume or is used by another namespace: %w", v.Name,
			p.Require(api.CapNode, api.AllNamespaces))
	}
	for _, namespace := range namespaces {
		if err := p.Require(c, namespace); err != nil {
			return err
		}
	}
	return nil
}

// authorizeSwap checks that the caller may replace the files of a volume. Its jobs may execute those files.
func authorizeSwap(p *api.Permissions, s *fsm.Snapshot, v *api.VolumeView) error {
	if err := authorizeVolume(p, api.CapExec, v); err != nil {
		return err
	}
	namespaces := volumeNamespaces(v)
	for _, t := range v.Trash {
		namespaces = append(namespaces, t.Namespaces...)
	}
	slices.Sort(namespaces)
	for _, namespace := range slices.Compact(namespaces) {
		if err := access.CheckFilesIn(p, s, namespace, v.Name); err != nil {
			return err
		}
	}
	return nil
}

// volumeNamespaces returns the namespaces that use v or could mount it. One may be api.AllNamespaces.
func volumeNamespaces(v *api.VolumeView) (namespaces []string) {
	for _, job := range volumeJobs(v) {
		namespaces = append(namespaces, api.NamespaceOf(job))
	}
	switch {
	case v.Gone:
		return namespaces
	case len(v.Namespaces) == 0:
		return append(namespaces, api.DefaultNamespace)
	case slices.Contains(v.Namespaces, "*"):
		return append(namespaces, api.AllNamespaces)
	}
	return append(namespaces, v.Namespaces...)
}

func filterVolumes(p *api.Permissions, volumes []*api.VolumeView) []*api.VolumeView {
	for _, v := range volumes {
		v.Namespaces = view.FilterNamespaces(p, v.Namespaces)
		v.Label = view.FilterLabel(p, v.Label)
		v.Trash = view.FilterTrash(p, v.Trash)
		if v.Move != nil {
			v.Move = view.FilterMove(p, v.Move)
		}
		v.Claims = slices.DeleteFunc(v.Claims, func(c api.VolumeClaim) bool { return !p.Sees(c.Job) })
		v.Bindings = slices.DeleteFunc(v.Bindings, func(b api.VolumeBinding) bool { return !p.Sees(b.Job) })
	}
	return volumes
}
