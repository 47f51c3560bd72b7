package images

import (
	"context"
	"errors"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

// LookUpTag asks a registry or the engine about an image. It applies the access rules for a pull, so that a plan can
// only look up images that its job could use.
func (s *Service) LookUpTag(ctx context.Context, q model.TagQuery) (answer *model.TagAnswer, err error) {
	access, namespace := s.cfg.Node.Settings().Access, api.NamespaceOf(q.Job)
	if !access.AllowsImage(namespace, q.NoHost, q.Image) {
		return nil, api.Errorf(api.CodeInvalid, "namespace %s may not use image %s", namespace, q.Image)
	}
	resolver := s.cfg.Drivers.TagResolver(q.Driver)
	if resolver == nil {
		return nil, api.Errorf(api.CodeNotSupported, "driver %s uses no registries", q.Driver)
	}
	if q.NoHost && q.RevealsEngine() {
		return nil, api.Errorf(api.CodeInvalid, "a node's own images need the %s capability", api.CapHost)
	}
	ctx, cancel := context.WithTimeout(ctx, model.RegistryTimeout)
	defer cancel()
	answer = &model.TagAnswer{}
	use := &driver.Config{Job: q.Job, Image: q.Image, Access: access, NoHost: q.NoHost}
	switch {
	case q.Volumes != "":
		reader, ok := resolver.(driver.ImageReader)
		if !ok {
			return nil, api.Errorf(api.CodeNotSupported, "the images of driver %s have no volumes", q.Driver)
		}
		answer.Facts, err = reader.ReadImage(ctx, use, q.Volumes)
	case q.OnNode != nil:
		keeper, ok := resolver.(driver.LocalImageKeeper)
		if !ok {
			return nil, api.Errorf(api.CodeNotSupported, "driver %s keeps no local images", q.Driver)
		}
		answer.Pin, err = keeper.PinLocalImage(ctx, use, *q.OnNode)
	case q.Copies:
		answer.Copies, err = resolver.ImageCopies(ctx, q.JobImage)
	default:
		answer.Digest, err = resolver.ResolveTag(ctx, q, access.AllowsLogin(namespace, q.Image))
	}
	if errors.Is(err, driver.ErrPulling) {
		return &model.TagAnswer{Pulling: true}, nil
	}
	if refusal, ok := errors.AsType[*driver.StartError](err); ok && refusal.Permanent {
		if q.Access && refusal.Failure == model.FailureImageDenied {
			return &model.TagAnswer{Denied: true}, nil
		}
		return nil, api.Errorf(api.CodeNotFound, "%v", err)
	}
	if err != nil {
		return nil, api.Errorf(api.CodeUnavailable, "%v", err)
	}
	return answer, nil
}
