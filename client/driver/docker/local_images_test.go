package docker

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/registry"
	"github.com/docker/docker/client"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

// taggingEngine has images whose only layer is named after their ID. Its registries refuse every request.
type taggingEngine struct {
	engine
	ids     map[string]string   // by tag
	digests map[string][]string // by ID
	outage  error               // what the registries answer instead, if set
}

func (e taggingEngine) ImageInspect(_ context.Context, name string,
	_ ...client.ImageInspectOption) (image.InspectResponse, error) {
	id := e.ids[api.CanonicalImage(name)] // Like Docker, it accepts aliases.
	if id == "" {
		return image.InspectResponse{}, errdefs.ErrNotFound
	}
	i := image.InspectResponse{ID: id, RepoDigests: e.digests[id], RootFS: image.RootFS{Layers: []string{id}}}
	for tag, other := range e.ids {
		if other == id {
			i.RepoTags = append(i.RepoTags, tag)
		}
	}
	return i, nil
}

func (e taggingEngine) ImageTag(_ context.Context, id, tag string) error {
	e.ids[tag] = id
	return nil
}

func (e taggingEngine) ImageList(context.Context, image.ListOptions) (all []image.Summary, _ error) {
	for tag, id := range e.ids {
		all = append(all, image.Summary{ID: id + " " + tag, RepoTags: []string{tag}})
	}
	return all, nil
}

func (e taggingEngine) DistributionInspect(context.Context, string, string) (registry.DistributionInspect, error) {
	return registry.DistributionInspect{}, cmp.Or(e.outage, errors.New("unauthorized"))
}

func taggingDriver(t *testing.T, e taggingEngine, node string) *Driver {
	t.Helper()
	d, err := newDriver(Config{DataDir: t.TempDir(), Owner: driver.Owner{NodeID: node}}, e)
	if err != nil {
		t.Fatal(err)
	}
	d.negotiated.Store(true)
	return d
}

func TestLocalPinOutlastsItsTag(t *testing.T) {
	e := taggingEngine{ids: map[string]string{"db:latest": "one"}}
	d, c := taggingDriver(t, e, "n1"), &driver.Config{Job: "shop", Image: "db"}
	planned, err := d.PinLocalImage(t.Context(), c, model.LocalImageQuery{})
	if err != nil || !api.IsLocalPin(planned) || len(e.ids) != 1 {
		t.Fatalf("a plan got %q, %v, and left the tags %v", planned, err, e.ids)
	}
	if pin, err := d.PinLocalImage(t.Context(), c, model.LocalImageQuery{Keep: true}); pin != planned || err != nil {
		t.Fatalf("got %q, %v, want %q", pin, err, planned)
	}
	// The name db could be the beginning of an ID, and the kept tag looks like that of a cluster image.
	if _, err := d.provideImage(t.Context(), c, driver.ImageUse{Name: "db"}, nil); err != nil {
		t.Errorf("a task file can no longer use the image: %v", err)
	}

	e.ids["db:latest"] = "two"
	use := driver.ImageUse{Name: "db@" + planned}
	tag, err := d.provideImage(t.Context(), c, use, nil)
	if err != nil || e.ids[tag] != "one" {
		t.Errorf("after a rebuild, got image %q, %v", e.ids[tag], err)
	}
	other := taggingDriver(t, e, "n2")
	if tag, err := other.provideImage(t.Context(), c, use, nil); err != nil || e.ids[tag] != "one" {
		t.Errorf("after a rejoin, got image %q, %v", e.ids[tag], err)
	}
	if _, err := other.provideImage(t.Context(), &driver.Config{Job: "team:shop"}, use, nil); err == nil {
		t.Error("another namespace gets the kept image")
	}
	elsewhere := taggingDriver(t, taggingEngine{ids: map[string]string{"db:latest": "two"}}, "n3")
	if _, err := elsewhere.provideImage(t.Context(), c, use, nil); err == nil {
		t.Error("a node that only has the rebuilt image accepts the old pin")
	}
	if d.keptPin(tag) != planned || other.keptPin(tag) != "" {
		t.Errorf("tag %s must only belong to the node that added it", tag)
	}
}

// With the containerd store, only the registry can tell a pulled image from a built one.
func TestRegistryOutageMakesNoImageLocal(t *testing.T) {
	older, newer := "sha256:"+strings.Repeat("a", 64), "sha256:"+strings.Repeat("b", 64)
	d := taggingDriver(t, taggingEngine{ids: map[string]string{"postgres:16": older},
		digests: map[string][]string{older: {"postgres@" + older}}, outage: errors.New("too many requests")}, "n1")
	c := &driver.Config{Job: "shop", Image: "postgres:16"}
	if pin, err := d.PinLocalImage(t.Context(), c, model.LocalImageQuery{Digest: newer}); err == nil {
		t.Errorf("the job would go back to %s", pin)
	}
}

func TestLocalPinOrDigest(t *testing.T) {
	digest := func(digit string) string { return "sha256:" + strings.Repeat(digit, 64) }
	e := taggingEngine{ids: map[string]string{"redis:7": "pulled"},
		digests: map[string][]string{"pulled": {"redis@" + digest("a"), "redis@" + digest("b")}}}
	d := taggingDriver(t, e, "n1")
	for _, c := range []struct {
		image string
		query model.LocalImageQuery
		want  string
	}{
		{"redis:8", model.LocalImageQuery{Always: true}, ""},
		{"redis:7", model.LocalImageQuery{Digest: digest("b")}, digest("b")},
		{"redis:7", model.LocalImageQuery{Digest: digest("c")}, digest("a")},
		{"redis:7", model.LocalImageQuery{Always: true}, "local"},
	} {
		got, err := d.PinLocalImage(t.Context(), &driver.Config{Job: "shop", Image: c.image}, c.query)
		if api.IsLocalPin(got) {
			got = "local"
		}
		if got != c.want || err != nil {
			t.Errorf("%s with %+v: got %q, %v, want %q", c.image, c.query, got, err, c.want)
		}
	}
}

func TestAttackLocalPin(t *testing.T) {
	const private = "ghcr.io/acme/app:1"
	e := taggingEngine{ids: map[string]string{private: "secret"}}
	d := taggingDriver(t, e, "n1")
	keep := model.LocalImageQuery{Always: true, Keep: true}
	pin, err := d.PinLocalImage(t.Context(), &driver.Config{Job: "shop", Image: private}, keep)
	if err != nil {
		t.Fatal(err)
	}
	names := []string{private, "docker.io/" + private, "library/" + private, "app:1"}
	for _, name := range names {
		c := &driver.Config{Job: "tenant:shop", Image: name}
		if got, _ := d.PinLocalImage(t.Context(), c, keep); got != "" {
			t.Errorf("a tenant learns the pin of %s", name)
		}
		if tag, err := d.provideImage(t.Context(), c, driver.ImageUse{Name: name + "@" + pin}, nil); err == nil {
			t.Errorf("a tenant runs %s as %s", name, tag)
		}
	}
	i, _ := e.ImageInspect(t.Context(), private)
	if slices.ContainsFunc(i.RepoTags, func(tag string) bool { return strings.Contains(tag, "tenant") }) {
		t.Errorf("the image was kept for the tenant: %v", i.RepoTags)
	}
	access := api.NodeAccess{Registries: []api.RegistryAccess{{Prefix: "ghcr.io/acme", Namespaces: []string{"team"}}}}
	if access.AllowsImage("tenant", false, private+"@"+pin) {
		t.Error("a local pin hides the image from a registry block")
	}
}

// The answer is the same whether the engine has the image or not.
func TestTenantOnlyRunsCachedImagesThatServersPinned(t *testing.T) {
	login(t, `{}`)
	id := strings.Repeat("a", 64)
	pinned := "ghcr.io/acme/app@sha256:" + id
	full := taggingDriver(t, taggingEngine{digests: map[string][]string{id: {pinned}},
		ids: map[string]string{"cube-build/web:1": id, "aaaa:latest": id, id + ":latest": id, pinned: id}}, "n1")
	empty := taggingDriver(t, taggingEngine{}, "n2")
	prepare := func(d *Driver, job, name, written string) error {
		c, err := d.withClusterImages(t.Context(), &driver.Config{Job: job, NoHost: true, Image: name,
			Images: []driver.ImageUse{{Name: name, Written: written}}}, nil)
		if err != nil {
			return err
		}
		return d.checkImageAccess(t.Context(), c, nil)
	}
	for _, job := range []string{"web", "blog:web"} {
		for name, written := range map[string]string{"cube-build/web:1": "cube-build/web:1", "aaaa": "aaaa", id: id,
			pinned: "ghcr.io/acme/app@${CUBE_META_pin}"} {
			got, want := prepare(full, job, name, written), prepare(empty, job, name, written)
			if got == nil || got.Error() != want.Error() {
				t.Errorf("%s with %s: got %v, want %v", job, written, got, want)
			}
		}
		if err := prepare(full, job, pinned, pinned); err != nil {
			t.Errorf("%s needs the registry: %v", job, err)
		}
	}
	login(t, `{"auths": {"ghcr.io": {"auth": "YW5uOnB3"}}}`)
	if prepare(full, "blog:web", pinned, pinned) == nil {
		t.Error("a tenant gets an image that needs the node's login")
	}
}
