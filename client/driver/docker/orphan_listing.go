package docker

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"

	"cube/client/driver"
)

var _ driver.OrphanLister = (*Driver)(nil)

// Orphans returns the containers that have this agent's label but belong to another node or cluster.
func (d *Driver) Orphans(ctx context.Context) ([]driver.Orphan, error) {
	if err := d.negotiate(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	all, err := d.engine().ContainerList(ctx,
		container.ListOptions{All: true, Filters: filters.NewArgs(filters.Arg("label", labelAgent+"="+d.agent))})
	if err != nil {
		return nil, fmt.Errorf("failed to list containers: %w", err)
	}
	var orphans []driver.Orphan
	for _, s := range all {
		node := s.Labels[labelNode]
		otherCluster := d.owner.ClusterID != "" && s.Labels[labelCluster] != d.owner.ClusterID
		otherOwner := node != d.owner.NodeID || otherCluster
		if d.agent != "" && otherOwner {
			orphans = append(orphans, driver.Orphan{Name: containerName(s), NodeID: node, Job: s.Labels[labelJob]})
		}
	}
	slices.SortStableFunc(orphans, func(a, b driver.Orphan) int { return strings.Compare(a.Name, b.Name) })
	return orphans, nil
}

func containerName(s container.Summary) string {
	if len(s.Names) == 0 { // the container is being removed
		return s.ID
	}
	return strings.TrimPrefix(s.Names[0], "/")
}
