// Package promotion gives submitted jobs the code that jobs of the same names run in another namespace. See
// api.Submission.From.
package promotion

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"cube/agent/server/images"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
)

// Promotion is the result of Apply. The zero value promotes nothing.
type Promotion struct {
	Built    []api.BuiltImage // stands in for the submitter's builds
	Warnings []api.Problem

	snapshot *fsm.Snapshot
	pull     api.PullPolicy
	uploaded []api.BuiltImage
	copies   []imageCopy
}

type imageCopy struct {
	from string
	api.ImagePush
}

// Apply pins the images of the jobs, which the caller must be allowed to run. It doesn't copy them yet.
func Apply(ctx context.Context, snapshot *fsm.Snapshot, sub api.Submission, jobs []*api.Job) (*Promotion, error) {
	p := &Promotion{snapshot: snapshot, pull: sub.Pull, uploaded: sub.Built}
	if sub.From == "" {
		return p, nil
	}
	if err := api.CheckNamespace(sub.From); err != nil {
		return nil, err
	}
	// An image can hold credentials, so it isn't enough to see the jobs.
	if err := api.PermissionsFrom(ctx).Require(api.CapRun, sub.From); err != nil {
		return nil, err
	}
	for _, j := range jobs {
		name := api.QualifiedName(sub.From, api.ShortName(j.Name))
		if err := p.promoteJob(j, name); err != nil {
			return nil, api.Errorf(api.CodeConflict, "cannot promote job %q: %w", name, err)
		}
	}
	return p, nil
}

func (p *Promotion) promoteJob(j *api.Job, name string) error {
	source := p.snapshot.Job(name)
	switch {
	case name == j.Name:
		return fmt.Errorf("it is already in namespace %s: name the target with -namespace", j.Namespace())
	case source == nil:
		return fmt.Errorf("it doesn't exist: run the file with -namespace %s first", api.NamespaceOf(name))
	case !p.rolledOut(source):
		return fmt.Errorf("version %d has not been deployed successfully: see 'cube task status %s'",
			source.Version, name)
	case reason.Has(source.Origin, reason.RolledBack):
		return fmt.Errorf("its latest deployment failed and was rolled back: fix that, or run 'cube task restart %s' to promote the older code", name)
	}
	for _, t := range j.Tasks {
		if err := p.promoteTask(j, t, source); err != nil {
			return err
		}
	}
	if j.Source != nil && source.Source != nil {
		have, tested := j.Source.Commit, source.Source.Commit
		if have != nil && tested != nil && have.Hash != tested.Hash {
			p.warn(j, fmt.Sprintf("the code of job %q is from commit %.7s, but its file is from %.7s", j.Name,
				tested.Hash, have.Hash), "")
		}
		j.Source.Commit = source.Source.Commit
	}
	return nil
}

func (p *Promotion) rolledOut(j *api.Job) bool {
	if j.AwaitsAnyRelease() || p.snapshot.Summary(j.Name).Status == api.JobFailed {
		return false
	}
	d := p.snapshot.Deployment(j.Name)
	return j.Stable || d == nil || d.Status == api.DeploymentSuccessful
}

func (p *Promotion) warn(j *api.Job, summary, hint string) {
	p.Warnings = append(p.Warnings, wording.JobWarning(j.Name, summary, hint))
}

func (p *Promotion) promoteTask(j *api.Job, t *api.Task, source *api.Job) error {
	differs := func(what string) error {
		return fmt.Errorf("it has no %s: run the same file with -namespace %s first", what, source.Namespace())
	}
	tested := source.Task(t.Name)
	if tested == nil {
		return differs(fmt.Sprintf("task %q", t.Name))
	}
	err := p.promoteImage(j, t, source, &t.Image, tested.Image)
	for i := range t.Parts {
		part := &t.Parts[i]
		k := slices.IndexFunc(tested.Parts, func(o api.TaskPart) bool { return o.Name == part.Name })
		if k < 0 {
			return differs(fmt.Sprintf("%s %q", part.Kind, part.Name))
		}
		if err == nil {
			err = p.promoteImage(j, t, source, &part.Image, tested.Parts[k].Image)
		}
	}
	p.warnAboutFiles(j, tested)
	for _, a := range t.Artifacts {
		if !a.IsLocal() || a.KeepsModes() { // Mounted files are configuration, and have secret parts.
			continue
		}
		old := tested.Artifact(a.Name)
		if old == nil || !old.IsLocal() {
			return differs(fmt.Sprintf("artifact %q", a.Name))
		}
		built := api.BuiltImage{Job: j.Name, Task: t.Name, Artifact: a.Name}
		if err == nil {
			err = p.take(j, source, api.ImageRef{Digest: old.Digest}, built)
		}
	}
	return err
}

// warnAboutFiles names the mounted files that are not the tested ones. They may be meant to differ, or be code.
func (p *Promotion) warnAboutFiles(j *api.Job, tested *api.Task) {
	for _, b := range p.uploaded {
		if b.Job != j.Name || b.Task != tested.Name {
			continue
		}
		if a := tested.Artifact(b.Artifact); a != nil && a.Digest != b.Digest {
			p.warn(j, fmt.Sprintf("task %q mounts other files than the %s that was tested", tested.Name, a.Source),
				"They come from this computer. To promote code, put it into the image.")
		}
	}
	for _, v := range j.Task(tested.Name).Volumes {
		if v.Seed != nil {
			p.warn(j, fmt.Sprintf("%s is not promoted, but comes from this computer", v.Seed.Source), "")
		}
	}
}

// promoteImage sets one of t's image fields to the tested image.
func (p *Promotion) promoteImage(j *api.Job, t *api.Task, source *api.Job, image *string, tested string) error {
	name, wanted, _ := strings.Cut(*image, "@")
	testedName, digest, _ := strings.Cut(tested, "@")
	otherDigest := wanted != "" && wanted != digest
	if api.CanonicalImage(name) != api.CanonicalImage(testedName) || otherDigest {
		return fmt.Errorf("task %q runs %s there, but the file says %s: use the same image", t.Name,
			api.ShortImage(tested), api.ShortImage(*image))
	}
	if !api.IsClusterImage(name) {
		addsPin := digest != "" && wanted == ""
		if addsPin && p.keepsPin(j, t, name, digest) {
			return fmt.Errorf("task %q has data, and %s is another image there: to switch to it, add -pull", t.Name, name)
		}
		*image = tested
		return nil
	}
	var built api.BuiltImage
	own := func(b api.Build) bool { return b.Task == t.Name }
	isMainImage := image == &t.Image // rather than that of a sidecar or hook
	if i := slices.IndexFunc(j.Builds(), own); i >= 0 && isMainImage {
		built = api.BuiltImage{Job: j.Name, Task: t.Name}
		if !slices.ContainsFunc(source.Builds(), j.Builds()[i].Equal) {
			p.warn(j, fmt.Sprintf("the image of task %q was built with other settings than this build block has", t.Name),
				"Pass what differs between namespaces in env.")
		}
	}
	*image = tested
	ref, err := api.ParseImageRef(tested)
	if err != nil {
		return err
	}
	return p.take(j, source, ref, built)
}

// keepsPin follows the rule for moved tags: a database is only upgraded, or downgraded, when the user asks for it.
func (p *Promotion) keepsPin(j *api.Job, t *api.Task, name, digest string) bool {
	current := p.snapshot.Job(j.Name)
	if current == nil || current.Task(t.Name) == nil {
		return false
	}
	if t.Pull == api.PullAlways || p.pull == api.PullAll {
		return false
	}
	hasData := t.KeepsData() || (j.AutoVolumes && current.Task(t.Name).KeepsData())
	if !hasData {
		return false
	}
	return slices.ContainsFunc(current.Task(t.Name).ImageNames(), func(image *string) bool {
		had, pin, _ := strings.Cut(*image, "@")
		return had == name && pin != digest
	})
}

// take notes that j needs an image of the source's store.
func (p *Promotion) take(j, source *api.Job, ref api.ImageRef, built api.BuiltImage) error {
	image := p.snapshot.ResolveImage(source.RootNamespace(), ref)
	if image == nil {
		return fmt.Errorf("image %s no longer exists: run the job there again", api.ShortDigest(ref.Digest))
	}
	built.Digest, built.Architecture = image.Digest(), image.Architecture
	built.Volumes = image.Volumes
	built.Ports = image.Ports
	p.Built = append(p.Built, built)
	p.copies = append(p.copies, imageCopy{image.Namespace, api.ImagePush{Namespace: string(j.RootNamespace()),
		Name: cmp.Or(ref.Name, image.Name), Tag: ref.Tag, ImageManifest: image.ImageManifest}})
	return nil
}

// Copy pushes the images to the jobs' namespaces, within the servers. Only the leader can.
func (p *Promotion) Copy(ctx context.Context, store *images.Service) error {
	caller, _ := api.CallerFrom(ctx)
	for _, c := range p.copies {
		if err := c.push(ctx, store, caller.Name); err != nil {
			return fmt.Errorf("failed to copy image %s from namespace %s: %w", c.Name, c.from, err)
		}
	}
	return nil
}

func (c imageCopy) push(ctx context.Context, store *images.Service, who string) error {
	missing, err := store.BeginImagePush(ctx, c.ImagePush)
	if err != nil {
		return err
	}
	for _, layer := range missing {
		if err := store.CopyLayer(ctx, images.Layer{Namespace: c.from, Blob: layer.Blob}, c.Namespace); err != nil {
			return err
		}
	}
	_, err = store.CommitImage(ctx, c.ImagePush, api.WriteMeta{Who: who})
	return err
}
