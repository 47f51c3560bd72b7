package submit

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/command/cli"
	"cube/jobspec"
)

// dockerProject says where a job would have kept its data when it ran under Docker Compose.
type dockerProject struct {
	name     string            // of the Compose project
	volumes  map[string]string // the Docker volume for each source in the task file
	external map[string]bool   // by source: the volume must never start empty without consent
	tasks    map[string]string // the task for each Compose service
}

// checkExistingData refuses a submission that would start without the data that its project has in the Docker engine of
// this computer. It only looks at the volumes and tasks that are new to the cluster, so it asks about each only once.
func checkExistingData(ctx context.Context, s *cli.Session, cluster api.Cluster, sub api.Submission,
	p dockerProject) error {
	file, err := jobspec.ParseSubmission(sub)
	if err != nil {
		return err
	}
	defer s.ShowWork(ctx, "looking for the project's data in Docker")()
	for _, j := range file.Jobs {
		d := &existingData{s: s, project: p, job: j}
		if err := d.readCluster(ctx, cluster); err != nil {
			return err
		}
		if err := d.find(ctx); err != nil {
			return fmt.Errorf("failed to look for the project's data in Docker: %w", err)
		}
		if len(d.findings) > 0 {
			return d.refusal()
		}
		for _, i := range d.idle {
			if err := d.checkOriginalUnchanged(ctx, i); err != nil {
				return err
			}
		}
	}
	return nil
}

// existingData collects what one job would leave behind.
type existingData struct {
	s       *cli.Session
	project dockerProject
	job     *api.Job
	// The volume sources and tasks that are new to the cluster, without those that -accept-loss lets start empty.
	newSources, newTasks map[string]bool
	idle                 []idleImport

	findings, imports, consent []string
}

func (d *existingData) readCluster(ctx context.Context, cluster api.Cluster) error {
	d.newSources, d.newTasks = map[string]bool{}, map[string]bool{}
	consent := d.s.Flags.Consent
	for _, t := range d.job.Tasks {
		if !consent.CoversLoss(&api.Loss{Name: d.job.Name}) {
			d.newTasks[t.Name] = true
		}
		for _, r := range t.Volumes {
			if api.CheckName(r.Source) == nil && !consent.CoversVolume(d.job.OwnVolume(r.Source)) {
				d.newSources[r.Source] = true
			}
		}
	}
	current, _, err := cluster.Job(ctx, d.job.Name, api.Query{})
	switch {
	case err == nil:
		for _, t := range current.Job.Tasks {
			delete(d.newTasks, t.Name)
			for _, r := range t.Volumes {
				delete(d.newSources, r.AsDeclared())
			}
		}
	case api.CodeOf(err) != api.CodeNotFound:
		return err
	}
	volumes, _, err := cluster.ListVolumes(ctx, api.Query{})
	if err != nil {
		return err
	}
	moves, _, err := cluster.ListVolumeMoves(ctx, api.Query{})
	for _, v := range volumes {
		d.noteVolume(v, current, moves)
	}
	return err
}

// noteVolume records what one of the cluster's volumes means for the job. current may be nil.
func (d *existingData) noteVolume(v *api.VolumeView, current *api.JobStatus, moves []*api.VolumeMove) {
	placed := func(b api.VolumeBinding) bool { return b.Job == d.job.Name && b.Task != "" }
	ran := slices.ContainsFunc(v.Bindings, placed)
	hasData := v.State == api.CopyCurrent && !v.Empty && v.Move == nil
	filled := v.Label.Owner == d.job.Name && hasData
	if ran && current == nil { // The job was purged.
		clear(d.newTasks)
	}
	if filled || ran {
		delete(d.newSources, v.Label.Source)
	}
	usedByCurrent := ran && current != nil
	inUse := usedByCurrent && !current.Job.Stopped
	if !filled || inUse {
		return
	}
	if d.s.Flags.Consent.CoversVolume(v.Name + "/older") {
		return
	}
	i := idleImport{VolumeView: v, since: importedAt(v, moves), ran: ran}
	if i.since.IsZero() {
		return
	}
	if usedByCurrent && current.Job.SubmittedAt.After(i.since) {
		i.since = current.Job.SubmittedAt
	}
	d.idle = append(d.idle, i)
}

// importedAt returns when a volume got files from outside, or zero if it began empty or from a seed.
func importedAt(v *api.VolumeView, moves []*api.VolumeMove) time.Time {
	for _, m := range slices.Backward(moves) {
		if m.Volume.Name == v.Name && m.IsImport() && m.Stage == api.MoveComplete {
			return m.StartedAt
		}
	}
	if v.IsConfigured() {
		return time.Time{}
	}
	if v.Restore == "" && v.Made.By == "Cube" {
		return time.Time{}
	}
	// The servers only keep the latest moves, so the import's move may be gone. Use the time of creation instead.
	return v.Made.At
}

// idleImport is an imported volume that is not in use. Compose may have kept writing to the original.
type idleImport struct {
	*api.VolumeView
	since time.Time // the volume lacks later changes to the original
	ran   bool      // the job has used it
}

// checkOriginalUnchanged refuses to start on an import whose original has changed since.
func (d *existingData) checkOriginalUnchanged(ctx context.Context, i idleImport) error {
	from := d.project.volumes[i.Label.Source]
	if seed := d.job.SeedOf(i.Label.Source).Source; seed != "" && !i.ran {
		// Once the job has run, seedPacker treats changes to the seed's source as edits.
		from = physicalPath(resolvePath(filepath.Dir(d.job.Source.FileName), seed))
	}
	if from == "" {
		return nil
	}
	original, err := OpenImportSource(ctx, d.s, from)
	if err != nil {
		return ctx.Err() // This computer doesn't have it.
	}
	keep := fmt.Sprintf("Go on with Cube's copy: add -accept-loss %s/older", i.Name)
	if err := original.RefuseWriter(ctx); err != nil {
		return fmt.Errorf("%w\nOr: %s", err, keep)
	}
	var newer string
	err = original.Walk(ctx, func(h *tar.Header, _ io.Reader) error {
		changedFile := h.Typeflag == tar.TypeReg && h.ModTime.After(i.since)
		if changedFile && !h.ModTime.After(d.s.Now()) {
			newer = h.Name
			return fs.SkipAll
		}
		return nil
	})
	if newer == "" {
		return err
	}
	what := "has changed since it was imported"
	if i.ran {
		what = "has changed since the job last ran, and the job may have written other data"
	}
	return api.Errorf(api.CodeDataLoss, "%s on this computer %s (%.80s).\nNothing was changed. Choose one:\n  %s\n  Replace Cube's copy with this computer's: cube volume import -accept-loss %s %[5]s %s", original.Name, what, newer, keep, i.Name, cli.ShellQuote(from))
}

func (d *existingData) find(ctx context.Context) error {
	if len(d.newSources)+len(d.newTasks) == 0 {
		return nil
	}
	local, err := listDocker(ctx, d.s, "volume", "ls", "--quiet")
	if err != nil {
		return err
	}
	for _, source := range cli.SortedKeys(d.newSources) {
		name, found := d.project.volumes[source], false
		if slices.Contains(local, name) {
			found, err = d.hasEntry(ctx, name, func(h *tar.Header) bool { return h.Typeflag != tar.TypeDir })
		}
		volume := d.job.OwnVolume(source)
		switch {
		case err != nil:
			return err
		case found:
			d.addImport(source, name, "Docker volume "+name+" has data")
		case d.project.external[source]:
			d.add(volume, fmt.Sprintf("Docker volume %[1]s is external, but has no data on this computer. Where it has, run 'cube volume import %[2]s %[1]s'", name, volume))
		}
	}
	if !slices.ContainsFunc(local, anonymousVolume.MatchString) {
		return nil
	}
	return d.findAnonymous(ctx)
}

// anonymousVolume matches the names that Docker makes up.
var anonymousVolume = regexp.MustCompile(`^[0-9a-f]{64}$`)

func (d *existingData) findAnonymous(ctx context.Context) error {
	containers, err := localContainers(ctx, d.s, "--all", "--filter=label="+composeProjectLabel+"="+d.project.name)
	for _, c := range containers {
		t := d.job.Task(d.project.tasks[c.Config.Labels["com.docker.compose.service"]])
		if t == nil || c.Config.Labels["com.docker.compose.oneoff"] == "True" {
			continue
		}
		for _, m := range c.Mounts {
			if err == nil && anonymousVolume.MatchString(m.Name) {
				err = d.checkAnonymous(ctx, &c, m, t)
			}
		}
	}
	return err
}

func (d *existingData) checkAnonymous(ctx context.Context, c *localContainer, m localMount, t *api.Task) error {
	i := slices.IndexFunc(t.Volumes, func(r api.VolumeRequest) bool {
		return path.Clean(r.Destination) == path.Clean(m.Destination)
	})
	newToCluster := d.newTasks[t.Name]
	if i >= 0 {
		newToCluster = d.newSources[t.Volumes[i].Source]
	}
	if !newToCluster {
		return nil
	}
	// Empty files and the image's own files don't count as data. If the image can't be read, all other files count.
	type fileVersion struct{ size, modified int64 }
	original := map[string]fileVersion{}
	version := func(h *tar.Header) fileVersion { return fileVersion{h.Size, h.ModTime.Unix()} }
	_ = walkDockerImage(ctx, d.s, c.Image, m.Destination, func(h *tar.Header, _ io.Reader) error {
		original[h.Name] = version(h)
		return nil
	})
	found, err := d.hasEntry(ctx, m.Name, func(h *tar.Header) bool {
		return h.Size > 0 && original[h.Name] != version(h)
	})
	finding := fmt.Sprintf("Container %s has data in %s", c.name(), m.Destination)
	switch {
	case found && i >= 0:
		d.addImport(t.Volumes[i].Source, m.Name, finding)
	case found:
		d.add(d.job.Name, finding+". To keep it, add that path to the service's volumes, and run this command again")
	}
	return err
}

// hasEntry reads a Docker volume up to the first entry that matches.
func (d *existingData) hasEntry(ctx context.Context, volume string, match func(*tar.Header) bool) (bool, error) {
	err := walkDockerVolume(ctx, d.s, volume, func(h *tar.Header, _ io.Reader) error {
		if match(h) {
			return fs.SkipAll
		}
		return nil
	})
	if errors.Is(err, fs.SkipAll) {
		return true, nil
	}
	return false, err
}

func (d *existingData) add(consent, finding string) {
	d.findings = append(d.findings, finding)
	if flag := "-accept-loss " + consent; !slices.Contains(d.consent, flag) {
		d.consent = append(d.consent, flag)
	}
}

func (d *existingData) addImport(source, from, finding string) {
	delete(d.newSources, source) // Several containers may have had it.
	volume := d.job.OwnVolume(source)
	d.add(volume, finding+d.hostNameNote(source))
	d.imports = append(d.imports, "cube volume import "+volume+" "+from)
}

// hostNameNote warns about a volume whose program would ignore the imported files under a new host name.
func (d *existingData) hostNameNote(source string) string {
	for _, t := range d.job.Tasks {
		for _, r := range t.Volumes {
			if r.Source == source && strings.HasPrefix(r.Destination, "/var/lib/rabbitmq") {
				return ". RabbitMQ only finds it under the same host name: if the service has no hostname, set it to the old container's ID from 'docker ps -a'"
			}
		}
	}
	return ""
}

func (d *existingData) refusal() error {
	text := fmt.Sprintf("job %q would start without the project's data:\n  %s\n", d.job.Name,
		strings.Join(d.findings, "\n  "))
	if len(d.imports) > 0 {
		text += fmt.Sprintf("To bring it along, run these commands first:\n  docker compose -p %s stop\n  %s\n",
			d.project.name, strings.Join(d.imports, "\n  "))
	}
	return api.Errorf(api.CodeDataLoss, "%sNothing was changed. To start empty and leave the data in Docker, add %s",
		text, strings.Join(d.consent, " "))
}
