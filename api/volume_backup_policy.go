package api

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api/brief"
)

// The defaults of a volume's backup block. They keep a week of backups.
const (
	DefaultVolumeBackupEvery = 6 * time.Hour
	DefaultVolumeBackupKeep  = 28
	DefaultMaxPause          = 30 * time.Second
	DefaultRehearse          = 7 * 24 * time.Hour
	// UnaskedMaxPause takes the place of DefaultMaxPause for a volume without a backup block.
	UnaskedMaxPause = 2 * time.Second
)

const (
	// MaxVolumeBackupKeep is the most backups that a volume can keep. Listing them reads one record for each.
	MaxVolumeBackupKeep = 1000

	maxVolumeBackupEvery = 365 * 24 * time.Hour
	maxBackupPause       = time.Hour
)

func (p *VolumeBackupPolicy) canonical() *VolumeBackupPolicy {
	if p == nil {
		return nil
	}
	c := *p
	c.Every = cmp.Or(c.Every, DefaultVolumeBackupEvery)
	c.Fixed = c.Fixed && c.Every == DefaultVolumeBackupEvery
	c.Keep = cmp.Or(c.Keep, DefaultVolumeBackupKeep)
	if len(c.Command) > 0 {
		c.NoPause = false // A dump never pauses, so both spellings are the same job.
	} else if !c.NoPause {
		c.MaxPause = cmp.Or(c.MaxPause, DefaultMaxPause)
	}
	if c.Continuous != "" && !c.NoRehearsal {
		c.Rehearse = cmp.Or(c.Rehearse, DefaultRehearse)
	}
	return &c
}

// FollowsChanges reports whether the volume is backed up because its files have changed. Every then only says how far
// apart the older backups are.
func (p *VolumeBackupPolicy) FollowsChanges() bool {
	return p.Every == DefaultVolumeBackupEvery && !p.Fixed && len(p.Command) == 0 && p.Continuous == ""
}

func (p *VolumeBackupPolicy) validate() error {
	badWord := func(word string) bool { return len(word) > maxText || strings.ContainsRune(word, 0) }
	switch {
	case p.Every < time.Minute || p.Every > maxVolumeBackupEvery:
		return outOfRange("every", time.Minute, maxVolumeBackupEvery, p.Every)
	case p.Keep < 1 || p.Keep > MaxVolumeBackupKeep:
		return outOfRange("keep", 1, MaxVolumeBackupKeep, p.Keep)
	case len(p.Command) > maxEntries:
		return tooMany("command", "command arguments", maxEntries, len(p.Command))
	case len(p.Command) > 0 && p.Command[0] == "":
		return errorAt("command", "command must start with a program")
	case slices.ContainsFunc(p.Command, badWord):
		return errorAt("command", "each argument of command must be at most %d bytes, without NUL characters", maxText)
	case p.MaxPause != 0 && len(p.Command) > 0:
		return errorAt("max_pause", "max_pause is not allowed with command, which doesn't pause the instance")
	case p.MaxPause != 0 && p.NoPause:
		return errorAt("max_pause", "max_pause is not allowed with pause = false")
	case p.MaxPause < 0 || p.MaxPause > maxBackupPause:
		return errorAt("max_pause", "max_pause must be positive and at most %s, got %s", brief.Duration(maxBackupPause),
			brief.Duration(p.MaxPause))
	}
	return nil
}

// BacksUp reports whether any of the job's tasks has a backup block for the volume.
func (j *Job) BacksUp(volume string) bool {
	asks := func(r VolumeRequest) bool { return r.Source == volume && r.Backup != nil }
	return slices.ContainsFunc(j.Tasks, func(t *Task) bool { return slices.ContainsFunc(t.Volumes, asks) })
}

// BacksUpByDefault reports whether a volume gets backups although it has no backup block, once the cluster has a store.
// A job that runs on every node can't be restored, and a preview's data ends with it.
func (j *Job) BacksUpByDefault(volume string) bool {
	if j == nil || j.Parent != "" || j.Type.EveryNode() || j.IsPreview() {
		return false
	}
	written := false
	for _, r := range j.WrittenVolumes() {
		if r.Source != volume {
			continue
		}
		if r.Backup != nil || r.Replicated || r.Kind == VolumeBorrowed {
			return false
		}
		written = true
	}
	return written && !j.refusesBackupsOf(volume)
}

func (j *Job) validateVolumeBackups() error {
	type block struct {
		task   string
		policy *VolumeBackupPolicy
	}
	bySource := map[string]block{}
	for _, t := range j.Tasks {
		for _, r := range t.Volumes {
			if r.Backup == nil {
				continue
			}
			other, seen := bySource[r.Source]
			err := r.validateBackup(j.Type)
			if err == nil && j.refusesBackupsOf(r.Source) {
				err = errorAt("", "volume %s also has backup = false: remove one of them", r.AsDeclared())
			}
			if err == nil && seen && !sameJSON(other.policy, r.Backup) {
				err = errorAt("", "task %q has a different backup block for volume %s: remove one of them", other.task,
					r.AsDeclared())
			}
			if err != nil {
				err = inBlock(fmt.Sprintf("volume %q", r.Name), inBlock("backup", err))
				return inBlock(fmt.Sprintf("task %q", t.Name), err)
			}
			bySource[r.Source] = block{t.Name, r.Backup}
		}
	}
	return nil
}

func (j *Job) refusesBackupsOf(volume string) bool {
	refuses := func(r VolumeRequest) bool { return r.Source == volume && r.NoBackup }
	return slices.ContainsFunc(j.Tasks, func(t *Task) bool { return slices.ContainsFunc(t.Volumes, refuses) })
}

func (r *VolumeRequest) validateBackup(kind JobType) error {
	switch {
	case r.Reads():
		return errorAt("", "backup is not allowed on a read-only volume: move it to the task that writes the data")
	case r.Kind == VolumeBorrowed:
		return errorAt("", "volume %s belongs to another job: move the backup block to that job", r.Source)
	case kind.EveryNode():
		return errorAt("", "backup is not allowed in a %s job, whose data can't be restored to another node: use a service", kind)
	case kind.Completes() && len(r.Backup.Command) > 0:
		return errorAt("command", "command needs a running instance, but a %s job ends: remove it to back up the files",
			kind)
	}
	if err := r.Backup.validate(); err != nil {
		return err
	}
	if err := r.Backup.validateRehearse(); err != nil {
		return err
	}
	return r.validateContinuous(kind)
}

func (p *VolumeBackupPolicy) validateRehearse() error {
	switch {
	case p.Rehearse == 0:
		return nil
	case p.Continuous == "":
		return errorAt("rehearse", "Cube only rehearses continuous backups by itself: remove rehearse, and use 'cube volume backup rehearse'")
	case p.NoRehearsal:
		return errorAt("rehearse", "rehearse must be either a duration or false")
	case p.Rehearse < time.Minute || p.Rehearse > maxVolumeBackupEvery:
		return outOfRange("rehearse", time.Minute, maxVolumeBackupEvery, p.Rehearse)
	}
	return nil
}

func (r *VolumeRequest) validateContinuous(kind JobType) error {
	p := r.Backup
	if p.Continuous == "" {
		return nil
	}
	switch {
	case p.Continuous != "postgres":
		return errorAt("continuous", `continuous must be "postgres", got %.40q: for other programs, remove it`,
			p.Continuous)
	case len(p.Command) > 0 || p.NoPause:
		return errorAt("continuous", "continuous copies the database's files, and never pauses it: remove command and pause")
	case kind.Completes():
		return errorAt("continuous", "continuous needs a running database, but a %s job ends: use a service", kind)
	case r.Replicated:
		return errorAt("continuous", "continuous can't follow a database that fails over: remove it, or replicated")
	}
	return nil
}

// onlyMounts returns a copy of the requests without the settings that an instance doesn't notice.
func onlyMounts(requests []VolumeRequest) []VolumeRequest {
	requests = slices.Clone(requests)
	for i := range requests {
		requests[i].Backup = nil
		requests[i].NoBackup = false
		requests[i].Replicated = false
		requests[i].Bound = false
	}
	return requests
}
