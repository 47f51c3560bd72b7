package jobs

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"cube/agent/server/images"
	"cube/agent/server/network/ingress"
	"cube/agent/server/storage/volumebackup"
	"cube/agent/server/storage/volumes"
	"cube/agent/server/workloads/previews"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// admission is a request to make versions current, and what admit has found out about it.
type admission struct {
	jobs []*api.Job
	// sub is where the jobs come from. It is nil for a revert, whose tasks belong to the state and must not change.
	sub *api.Submission
	// purpose is images.ForSubmit unless this is a dry run. In most, missing consent is only a warning.
	purpose images.Purpose
	// The user's consent; see api.Submission.
	acceptPublic, acceptHostAccess []string
	// whatIf skips the checks of whether the cluster can take the jobs, because a simulation may change the cluster.
	whatIf bool
	// onlySeeds ends the admission once the volumes are known, because nothing has been built or packed yet.
	onlySeeds bool

	warnings       []api.Problem
	previewChanges []string
	orphans        []string
	built          []api.BuiltImage // including those that are promoted
	pins           images.TagPins
}

// admit is the one way in for a version: submit, plan, validate, promote and revert all pass through it. A new rule
// goes here, and then holds for all of them. Submitted jobs leave it in the form in which they are stored.
func (s *Service) admit(ctx context.Context, a *admission) error {
	steps := []func(context.Context, *admission) error{s.authorizeRun, s.adapt, s.authorizeUse, s.addUploads}
	if !a.onlySeeds {
		steps = append(steps, s.checkCluster, s.checkConsent, s.resolveImages, s.checkTogether, s.checkNodes, s.seal,
			s.checkState)
	}
	for _, step := range steps {
		if err := step(ctx, a); err != nil {
			return explainRouteError(ctx, err, a.jobs...)
		}
	}
	return nil
}

// authorizeRun cannot happen any earlier, because only the parsed file shows its namespaces.
func (s *Service) authorizeRun(ctx context.Context, a *admission) error {
	for _, j := range a.jobs {
		if err := api.PermissionsFrom(ctx).RequireFor(api.CapRun, j.Name); err != nil {
			return fmt.Errorf("job %q: %w", j.Name, err)
		}
	}
	return nil
}

// adapt fits submitted jobs to their namespace and to their current versions.
func (s *Service) adapt(ctx context.Context, a *admission) error {
	if a.sub == nil {
		return nil
	}
	for _, j := range a.jobs {
		if err := s.keepEnvValues(j); err != nil {
			return err
		}
		j.Callees = j.FindCallees()
	}
	snapshot := s.replica.Snapshot()
	preview, err := previews.Adapt(snapshot, a.sub.Namespace, a.jobs)
	if err != nil {
		return err
	}
	a.previewChanges = preview.Changes
	a.warnings = slices.Concat(limitMemory(snapshot, a.jobs), preview.Warnings)
	a.orphans = orphans(ctx, snapshot, *a.sub, a.jobs)
	if err := api.CheckReleaseSteps(a.jobs); err != nil {
		return err
	}
	return volumes.Name(snapshot, a.jobs)
}

// authorizeUse checks what the jobs use outside their own namespace.
func (s *Service) authorizeUse(ctx context.Context, a *admission) error {
	if err := previews.CheckVolumes(a.jobs); err != nil {
		return err
	}
	if err := s.authorizeHosts(ctx, a); err != nil {
		return err
	}
	a.warnings = append(a.warnings, proxyVariableWarnings(a.jobs)...)
	return dropProxyLabels(s.replica.Snapshot(), a)
}

// addUploads gives submitted jobs their images and files from the cluster's store.
func (s *Service) addUploads(ctx context.Context, a *admission) error {
	if a.sub == nil {
		return nil
	}
	if err := s.pinImages(ctx, a); err != nil {
		return err
	}
	if a.onlySeeds {
		return nil
	}
	return s.addSecretFiles(a.jobs, a.sub.Built)
}

// checkCluster refuses jobs that need what the cluster doesn't offer them.
func (s *Service) checkCluster(ctx context.Context, a *admission) error {
	if a.whatIf {
		return nil
	}
	snapshot := s.replica.Snapshot()
	if err := checkRenamed(snapshot, a.jobs, a.orphans); err != nil {
		return err
	}
	if err := s.backups.CheckVolumeBackups(snapshot, a.jobs); err != nil {
		return err
	}
	a.warnings = append(a.warnings, volumebackup.NoStoreWarnings(snapshot, a.jobs)...)
	a.warnings = append(a.warnings, wording.FailoverWarnings(a.jobs, s.failover.Missing(snapshot))...)
	if err := s.ingress.CheckCertificates(a.jobs); err != nil {
		return err
	}
	if err := checkNodeAccess(snapshot, a.jobs...); err != nil {
		return err
	}
	return ingress.CheckWebPorts(ctx, snapshot, a.jobs...)
}

// checkConsent refuses to open a database port, a restricted route or the host without consent. A dry run only warns.
// The state machine's guard checks the consent to a loss of data.
func (s *Service) checkConsent(ctx context.Context, a *admission) error {
	snapshot := s.replica.Snapshot()
	public := checkPublicDatabases(snapshot, a.jobs, a.acceptPublic)
	restrictions := checkRestrictions(snapshot, a)
	host := s.access.CheckHostConsent(ctx, a.jobs, a.acceptHostAccess)
	if a.purpose == images.ForSubmit || a.purpose == images.BeforeBuild {
		return cmp.Or(public, restrictions, host)
	}
	if restrictions != nil {
		a.warnings = append(a.warnings, wording.JobWarning(a.jobs[0].Name, restrictions.Error(), ""))
	}
	if public != nil {
		opened := newPublicDatabases(snapshot, a.jobs...)
		a.warnings = append(a.warnings, publicDatabaseWarnings(opened, consentHint(opened)+".")...)
	}
	if host != nil {
		a.warnings = append(a.warnings, s.access.HostConsentWarnings(ctx, a.jobs)...)
	}
	return nil
}

// resolveImages pins the tags of submitted jobs, and checks the VOLUMEs of all images.
func (s *Service) resolveImages(ctx context.Context, a *admission) (err error) {
	if a.sub == nil {
		for _, j := range a.jobs {
			if err := s.images.CheckVolumes(ctx, j, ""); err != nil {
				return err
			}
		}
		return nil
	}
	pull := a.sub.Pull
	movesTagsLater := a.purpose == images.BeforeBuild && pull == api.PullDefault // Registries limit requests.
	if a.purpose == images.ForSimulate || movesTagsLater {
		pull = api.PullNone
	}
	a.pins, err = s.images.PinTags(ctx, a.jobs, pull, a.purpose)
	if err != nil {
		return err
	}
	warnings, err := s.images.SettleVolumes(ctx, a.jobs, a.built, a.purpose)
	a.pins.Warnings = append(a.pins.Warnings, warnings...)
	volumes.NameAdded(s.replica.Snapshot(), a.jobs)
	return err
}

// checkNodes asks the nodes whether something is in the jobs' way.
func (s *Service) checkNodes(ctx context.Context, a *admission) error {
	if a.purpose == images.ForSimulate {
		return nil
	}
	if a.sub != nil && a.purpose != images.BeforeBuild { // A revert must stay possible, and seeds aren't packed yet.
		warnings, err := s.volumes.CheckSQLiteFiles(ctx, a.jobs)
		if err != nil {
			return err
		}
		a.warnings = append(a.warnings, warnings...)
	}
	warnings, err := s.conflicts.Check(ctx, s.replica.Snapshot(), a.jobs)
	a.warnings = append(a.warnings, warnings...)
	return err
}

// seal records what the state machine needs to know of the admission, and encrypts the values of submitted jobs.
func (s *Service) seal(ctx context.Context, a *admission) error {
	snapshot := s.replica.Snapshot()
	for _, j := range a.jobs {
		j.NoRevertTo = s.inadmissibleVersions(ctx, snapshot, j)
	}
	if a.sub == nil {
		return nil
	}
	a.warnings = append(a.warnings, closedPortWarnings(snapshot, a.jobs)...) // It reads values that get sealed.
	for _, j := range a.jobs {
		j.DataPasswords = j.DatabaseSecrets(j.Tasks...)
	}
	if err := s.keyring.SealJobs(a.jobs); err != nil {
		return err
	}
	s.access.SetGrantors(ctx, snapshot, a.jobs)
	a.warnings = append(warnings(snapshot, a.jobs, a.pins), a.warnings...)
	return nil
}

// inadmissibleVersions returns the value for Job.NoRevertTo: the versions that would need other rights or the
// user's consent. An automatic revert can't ask for consent, so it must skip them.
func (s *Service) inadmissibleVersions(ctx context.Context, snapshot *fsm.Snapshot, j *api.Job) []uint64 {
	versions := s.access.NewHostCheck(ctx).ForbiddenVersions(j.Name)
	for _, v := range snapshot.Versions(j.Name) {
		if len(openedDatabases(j, v)) > 0 && !slices.Contains(versions, v.Version) {
			versions = append(versions, v.Version)
		}
	}
	return versions
}

// checkState gives a dry run the checks that the state machine makes when it applies a write.
func (s *Service) checkState(_ context.Context, a *admission) error {
	if a.purpose == images.ForSubmit || a.whatIf {
		return nil
	}
	if a.sub == nil {
		return s.replica.Snapshot().CheckRevert(a.jobs)
	}
	stored, err := s.replica.Snapshot().CheckSubmission(a.jobs)
	if err == nil {
		a.jobs = stored
	}
	return err
}
