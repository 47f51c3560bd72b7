package fleet

import (
	"context"
	"crypto/sha256"
	"fmt"

	"cube/client/driver"
	"cube/client/driver/fake"
	"cube/internal/model"
)

// withRegistry knows a digest for every tag, so that a submission costs the servers one lookup, as it does with Docker.
// After a failure, they would ask two more nodes.
type withRegistry struct{ *fake.Driver }

var _ driver.TagResolver = withRegistry{}

func (withRegistry) ResolveTag(_ context.Context, q model.TagQuery, _ bool) (string, error) {
	return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(q.Image))), nil
}

func (withRegistry) ImageCopies(context.Context, model.JobImage) ([]model.ImageCopy, error) {
	return nil, nil
}
