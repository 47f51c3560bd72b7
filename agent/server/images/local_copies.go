package images

import (
	"context"
	"strings"

	"cube/api"
	"cube/internal/model"
)

// MissingImage returns an image of the instances that was built or loaded on another node, and that this one doesn't
// have. It returns "" if there is none. A node that doesn't answer has none of them.
func (s *Service) MissingImage(ctx context.Context, n *api.Node, instances []model.TaskOfJob) string {
	asked := map[string]bool{}
	for _, i := range instances {
		if i.Job.Stopped || !i.Job.NeedsLocalImage(i.Task) {
			continue
		}
		for _, image := range i.Task.ImageNames() {
			name, pin := api.CutLocalPin(*image)
			if pin == "" || asked[*image] {
				continue
			}
			asked[*image] = true
			q := model.TagQuery{Image: name, Job: i.Job.Name, Driver: i.Task.Driver, NoHost: i.Job.NoHost,
				OnNode: &model.LocalImageQuery{Always: true}}
			answer, err := s.ask(ctx, n.ID, q)
			if err != nil || answer.Pin == "" || !strings.HasSuffix(*image, answer.Pin) {
				return name
			}
		}
	}
	return ""
}
