package command

import (
	"context"
	"maps"
	"slices"
	"strings"

	"cube/api"
)

// checkMovedTogether returns an error if a running instance would end up with its volumes on different nodes.
func checkMovedTogether(ctx context.Context, cluster api.Cluster, r api.VolumeMoveRequest, names []string) error {
	all, _, err := cluster.ListVolumes(ctx, api.Query{})
	if err != nil {
		return err
	}
	moving := map[string]bool{} // allocation IDs
	for _, name := range names {
		if !slices.ContainsFunc(all, func(v *api.VolumeView) bool { return v.Name == name }) {
			return api.Errorf(api.CodeNotFound, "volume %.80q not found", name)
		}
	}
	for _, v := range all {
		atSource := !isOnNode(v, r.To) && isOnNode(v, r.From)
		if !atSource || !slices.Contains(names, v.Name) {
			continue
		}
		for _, c := range v.Claims {
			if c.Access != api.AccessMultiReader {
				moving[c.Allocation] = true
			}
		}
	}
	if err := checkDestination(all, r.To, names); err != nil {
		return err
	}
	if err := checkWholeJobs(ctx, cluster, all, r, names); err != nil {
		return err
	}
	return checkNoneLeftBehind(all, moving, r.To, names)
}

// isOnNode reports whether the volume is on the node. A node name such as db must not match the ID of another node.
func isOnNode(v *api.VolumeView, node string) bool {
	return api.VolumeLocation{Node: node}.Matches(v.NodeID, v.NodeName)
}

// checkDestination returns an error if the node would refuse one of the volumes. Each volume is moved by a
// separate request, so a later refusal would come after the first moves have begun.
func checkDestination(all []*api.VolumeView, to string, names []string) error {
	for _, v := range all {
		if !slices.Contains(names, v.Name) || !isOnNode(v, to) {
			continue
		}
		configured := v.Made == nil && !v.Gone && v.NodeStatus == api.NodeReady
		if configured && len(v.Bindings) == 0 {
			return api.Errorf(api.CodeConflict, "node %s has a directory %s in its configuration: choose another node", v.NodeName, v.Name)
		}
	}
	return nil
}

// checkWholeJobs returns an error if volumes that a job needs on one node would end up on different nodes.
func checkWholeJobs(ctx context.Context, cluster api.Cluster, all []*api.VolumeView, r api.VolumeMoveRequest,
	names []string) error {
	moved, left := map[string]bool{}, map[string][]string{} // by job
	for _, v := range all {
		movable := v.Move == nil && v.NodeStatus == api.NodeReady
		if !movable || isOnNode(v, r.To) {
			continue
		}
		for _, b := range v.Bindings {
			if b.Use.Unused {
				continue
			}
			switch {
			case slices.Contains(names, v.Name):
				moved[b.Job] = true
			case !slices.Contains(left[b.Job], v.Name):
				left[b.Job] = append(left[b.Job], v.Name)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(moved)) {
		if len(left[name]) == 0 {
			continue
		}
		j, _, err := cluster.Job(ctx, name, api.Query{})
		if err != nil && api.CodeOf(err) != api.CodeNotFound {
			return err
		}
		if err != nil {
			continue
		}
		if err := checkJobFollows(j.Job, all, r.To, names, left[name]); err != nil {
			return err
		}
	}
	return nil
}

// checkJobFollows returns an error if the job needs one of the volumes in left beside those that are moved.
func checkJobFollows(j *api.Job, all []*api.VolumeView, to string, moved, left []string) error {
	why := "job %s runs together on one node. To move all of its volumes"
	if !j.Together {
		why = "tasks of job %s share these volumes. To move them together"
		moves := func(volume string) bool { return slices.Contains(moved, volume) }
		left = slices.DeleteFunc(left, func(v string) bool { return !slices.ContainsFunc(j.LinkedVolumes(v), moves) })
	}
	if len(left) == 0 {
		return nil
	}
	if err := checkDestination(all, to, left); err != nil {
		return err
	}
	return api.Errorf(api.CodeConflict, why+", run 'cube volume move -to %s %s'", j.Name, to,
		strings.Join(slices.Concat(moved, left), " "))
}

// checkNoneLeftBehind returns an error if any allocation being moved writes to a volume that is not part of the move.
func checkNoneLeftBehind(all []*api.VolumeView, moving map[string]bool, to string, names []string) error {
	for _, v := range all {
		if slices.Contains(names, v.Name) || v.Move != nil {
			continue
		}
		for _, c := range v.Claims {
			if moving[c.Allocation] && c.Access != api.AccessMultiReader {
				return api.Errorf(api.CodeConflict, "%s also writes to volume %s. To move the volumes together, run 'cube volume move -from %s -to %s %s %s'", c.Name, v.Name, v.NodeName, to,
					strings.Join(names, " "), v.Name)
			}
		}
	}
	return nil
}
