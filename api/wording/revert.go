package wording

import (
	"fmt"
	"slices"

	"cube/api"
	"cube/api/reason"
)

// JobStays names a job that doesn't go back with the others of its run.
func JobStays(job string, why api.Reason) api.Problem {
	return JobWarning(job, Reason(reason.JobStays.New(job, why)), "")
}

// RunsForgotten warns that a revert goes back further than a job's history.
func RunsForgotten(job string) api.Problem {
	return JobWarning(job, fmt.Sprintf("job %q no longer has all versions since then, so Cube can't tell which other jobs their runs have changed", job), "")
}

// DatabaseStays names a task that doesn't go back with its job.
func DatabaseStays(j *api.Job, task string) api.Problem {
	return JobWarning(j.Name, Reason(reason.DatabaseStays.New(j.Name+"/"+task)), "")
}

// RevertWarnings names the tasks with data that a revert gives another image, unless that needs consent.
func RevertWarnings(current, target *api.Job) (found []api.Problem) {
	downgrades := current.Downgrades(target)
	for _, t := range target.Tasks {
		now := current.Task(t.Name)
		if now == nil || !changesDataImage(now, t) {
			continue
		}
		needsConsent := slices.ContainsFunc(downgrades, func(d api.Downgrade) bool { return d.Earlier == t })
		if needsConsent {
			continue
		}
		if volume := volumeOfSeveralWriters(target, t); volume != "" {
			p := JobWarning(current.Name, fmt.Sprintf("the tasks that share volume %s go back to an earlier image", volume),
				"It keeps what the newer code has written.")
			if !slices.ContainsFunc(found, func(o api.Problem) bool { return o.Summary == p.Summary }) {
				found = append(found, p)
			}
			continue
		}
		hint := "Its volumes keep what the newer code has written."
		if now.Database == nil && !current.IsDatabase(t.Name) {
			hint += " If it is a database, give it database = true (in a Compose file, x-cube: {database: true})."
		}
		found = append(found, JobWarning(current.Name,
			fmt.Sprintf("task %q has data, and goes back to image %s", t.Name, api.ShortImage(t.Image)), hint))
	}
	return found
}

// changesDataImage reports whether any container that writes a task's data has another image in its earlier version.
func changesDataImage(now, earlier *api.Task) bool {
	return slices.ContainsFunc(earlier.DataContainers(), func(sidecar string) bool {
		is := now.Container(sidecar)
		return is != nil && !api.SameImage(is.Image, earlier.Container(sidecar).Image)
	})
}

// volumeOfSeveralWriters returns a volume that t writes to together with another task that has the same code, or "".
func volumeOfSeveralWriters(j *api.Job, t *api.Task) string {
	for other, r := range j.WrittenVolumes() {
		if other != t && t.Writes(r.Source) && slices.Equal(other.Code(), t.Code()) {
			return r.Source
		}
	}
	return ""
}

func downgrade(l *api.Loss) string {
	advice := "To go back with the rest only, revert with -keep-databases"
	if !l.CanStay {
		advice = "To go back with the rest only, run the earlier file with the current image"
	}
	return fmt.Sprintf("the database %s has worked on its data with image %s, and would get %s, which may refuse that data or start on other files. %s. %s, run the file, and revert to the version by its number",
		l.Data.Instance, api.ShortImage(l.Image), api.ShortImage(l.EarlierImage), advice, NoDatabaseAdvice)
}
