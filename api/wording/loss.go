package wording

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
)

// Loss says in one line what a change would do to data, and what to do instead.
func Loss(l *api.Loss) string {
	switch {
	case l.Kind == api.LossSecondWriter:
		return secondWriter(l)
	case l.Kind == api.LossStore && l.Keep > 0:
		return fmt.Sprintf("all but the newest %s of the cluster in %s would be deleted. To keep the others, don't lower keep, and don't leave it out", count(l.Keep, "backup"), l.Store)
	case l.Kind == api.LossStore:
		return fmt.Sprintf("the backups to %s would end, and Cube could no longer restore those that are there. To keep the store, keep its backup block", l.Store)
	case l.Kind == api.LossDowngrade:
		return downgrade(l)
	case l.Kind == api.LossTakenOver:
		return fmt.Sprintf("job %q belongs to the repository %s, but this file is from %s, and would get its data in %s on %s. To run both, give this job another name or namespace", l.Data.Job, l.EarlierRepository, l.Repository, writtenTo(l), l.Data.NodeName)
	case l.Kind == api.LossSetting:
		return l.Name + " would be removed with any credential in it, which Cube can't show or bring back"
	case l.Job != "":
		return otherJobLoss(l)
	case l.HostPath != "":
		return hostPathLoss(l)
	case l.Directory != "":
		return newImageVolume(l, writtenTo(l))
	}
	return volumeLoss(l)
}

func volumeLoss(l *api.Loss) string {
	d := &l.Data
	volume := "volume " + d.Volume + " on " + d.NodeName
	if d.Size > 0 {
		volume += " (" + Size(d.Size) + ")"
	}
	switch l.Kind {
	case api.LossUnmounted:
		return fmt.Sprintf("job %q would no longer see its data in %s. To keep using it, %s", d.Job, volume, keepMounted(l))
	case api.LossRemounted:
		return fmt.Sprintf("job %q would no longer find the data of %s at %.200[3]q, and may start empty. Unless the program looks in the new place, keep mounting it there", d.Job, volume, l.Path)
	case api.LossSubpath:
		return fmt.Sprintf("job %q would find another part of %s at %.200q, and may start empty. To keep using its data, keep the subpath", d.Job, volume, l.Path)
	case api.LossCovered:
		return fmt.Sprintf("a new mount at %.200q would hide the files that %s has there in %s. To keep using them, leave that mount out, or save them with 'cube cp' and put them back afterwards", l.Path, d.Instance, volume)
	case api.LossRetyped:
		return fmt.Sprintf("job %q would no longer see its data in %s, because jobs that run on every node have volumes of their own. To keep using it, keep the job's type", d.Job, volume)
	case api.LossScaledDown:
		return fmt.Sprintf("no instance would serve the data that %s has in %s. If the other instances have the same data, set replicated = true in the volume block", d.Instance, volume)
	case api.LossSplit:
		return fmt.Sprintf(`each instance of job %q would get its own volume %s, so what one writes is missing from the others. Keep a database at one instance, or set replicated = true in the volume block if it copies its data between them. For files such as uploads, but never for a database, set access = "multi-writer"`,
			d.Job, d.Volume)
	case api.LossScattered:
		return fmt.Sprintf("the instances of job %q would not share their files, because several nodes have their own volume %s. If that is one network file system, set shared = true in their configuration",
			d.Job, d.Volume)
	case api.LossBackups, api.LossContinuous:
		return endedBackups(l, volume)
	case api.LossDeleted:
		return deletedData(l, volume)
	case api.LossReplaced:
		return replacedData(l, volume)
	case api.LossPassedOver:
		return fmt.Sprintf("%s would go on without the writes in its backup from %s, which would no longer be the latest. To get that data instead, run '%s'", volume, formatMoment(l.Since), d.RestoreCommand())
	case api.LossReleased:
		return releasedData(d, volume)
	case api.LossNodeRemoved:
		return "the data in " + volume + " would leave the cluster with its node." + rescueHint(d)
	case api.LossTrash:
		return fmt.Sprintf("copy %.8s of %s is in the trash, and would be lost with its node. If you may still need it, keep the node until the copy expires: see 'cube volume status %s'", l.Trashed, volume, d.Volume)
	case api.LossPassword:
		source := cmp.Or(l.Variable, fmt.Sprintf("secret %q", l.Secret))
		return fmt.Sprintf("%s has data, and uses %s as a password. A database keeps its password in its data, so the new value would lock out its clients. Change it in the database first, for PostgreSQL with ALTER USER. %s", d.Instance, source, NoDatabaseAdvice)
	}
	return newImageVolume(l, volume)
}

// keepMounted says how to avoid an api.LossUnmounted. In a Compose file, the outermost writable path names the volume.
func keepMounted(l *api.Loss) string {
	source := cmp.Or(l.Data.Source, l.Data.Volume)
	if l.Seed == "" {
		return fmt.Sprintf("keep mounting the volume with source %q", source)
	}
	local := path.Clean(l.Seed)
	if local != "." && !strings.HasPrefix(local, "..") { // A bare name would mean a Docker volume.
		local = "./" + local
	}
	return fmt.Sprintf("keep mounting %s. In a Compose file, add :ro to each mount of a directory above it. In a task file, keep the source %q", local, source)
}

func otherJobLoss(l *api.Loss) string {
	d := &l.Data
	handover := fmt.Sprintf("'cube volume handover %s %s'", d.Volume, l.Job)
	if d.Several {
		handover = fmt.Sprintf("'cube volume handover -node %s %s %s'", d.NodeName, d.Volume, l.Job)
	}
	if l.Kind == api.LossHandedOver {
		return fmt.Sprintf("volume %s now belongs to job %q. To start job %q empty, choose another source. To take the volume back, run %s", d.Volume, d.Job, l.Job, handover)
	}
	advice := fmt.Sprintf("run %s, and keep the source %q", handover, d.Source)
	if l.PerNode {
		advice = "keep the name"
	}
	return fmt.Sprintf("job %q takes the place of job %q in its file or directory, but would start without its data in volume %s on %s. To keep the data, %s", l.Job, d.Job, d.Volume, d.NodeName, advice)
}

// StartsBeside tells a job with a new volume that another job has one of the same name. own is the new one.
func StartsBeside(job, own string, v *api.Volume) api.Problem {
	return JobWarning(job, fmt.Sprintf("job %q gets a new volume %s, and doesn't see the data that job %q has in %s", job, v.Source, v.Owner, v.Name),
		fmt.Sprintf("If it is that job under a new name, stop both, delete the new volume %s if it exists, and run 'cube volume handover %s %s'.", own, v.Name, job))
}

// RestoredUnused says that a job goes on with another volume than the one that is restored.
func RestoredUnused(job, restored, used string) api.Problem {
	return JobWarning(job, fmt.Sprintf("job %q now has the volume %s in place of %s, so it won't see the restored data", job, used, restored),
		fmt.Sprintf("To switch back, run 'cube task stop %s' and 'cube volume delete %s', and then run the job's file again.", job, used))
}

// SeedNotApplied says that a revert leaves a volume as it is.
func SeedNotApplied(job, volume, source string) api.Problem {
	return JobWarning(job, fmt.Sprintf("volume %s has data of its own, so it doesn't go back to that version's %s", volume, source),
		"To change its files, use 'cube cp', or restore a backup.")
}

// PasswordKept says that a revert leaves a secret as it is.
func PasswordKept(job, secret string) api.Problem {
	return JobWarning(job, fmt.Sprintf("secret %q keeps its current value, because a task with data uses it", secret),
		"If that task needs the earlier value, run 'cube secret revert "+secret+"'.")
}

// OldSecretInData warns that restored data is from the time of another version of a secret, which is 0 if it is gone.
func OldSecretInData(job, secret string, version uint64) api.Problem {
	hint := "Cube no longer has the old value, so " + setPasswordAdvice
	if version > 0 {
		hint = fmt.Sprintf("Once it is restored, run 'cube secret revert -accept-loss %s %s %d', or %s",
			api.PasswordConsent(job), secret, version, setPasswordAdvice)
	}
	return JobWarning(job, fmt.Sprintf("the data is from before secret %q changed, so the database may refuse today's password", secret), hint)
}

// OldVariableInData is like OldSecretInData for a password in the file of a job, or in its .env file.
func OldVariableInData(job, variable string, version uint64) api.Problem {
	return JobWarning(job, fmt.Sprintf("the data is from before %s of job %q changed, so the database may refuse today's password", variable, job),
		fmt.Sprintf("Once it is restored, run the file with the value of version %d and -accept-loss %s, or %s",
			version, api.PasswordConsent(job), setPasswordAdvice))
}

// OldPasswordUnknown warns that restored data is older than all versions of a job that are kept.
func OldPasswordUnknown(job string) api.Problem {
	return JobWarning(job, fmt.Sprintf("the data is older than the history of job %q, so Cube can't tell whether its password has changed since", job),
		"If the database refuses today's password, "+setPasswordAdvice)
}

// MovedPasswords warns about the passwords of databases that move between the file, .env and a secret, or to a renamed
// task. The guard can't compare those. current may be nil.
func MovedPasswords(current, next *api.Job) (warnings []api.Problem) {
	if current == nil || current.Type.Completes() {
		return nil
	}
	for _, was := range current.Tasks {
		for _, is := range next.Tasks {
			sameData := slices.ContainsFunc(was.WrittenSources(),
				func(source string) bool { return slices.Contains(is.WrittenSources(), source) })
			renamed := next.Task(was.Name) == nil && sameData
			follows := (is.Name == was.Name || renamed) && current.IsDatabase(was.Name)
			if variable := was.MovedPassword(is); follows && variable != "" {
				warnings = append(warnings, JobWarning(next.Name,
					fmt.Sprintf("task %q gets %s in another way, so Cube can't tell whether it changes", is.Name, variable),
					"A database keeps its password in its data. If the value is new, "+setPasswordAdvice))
			}
		}
	}
	return warnings
}

// NoDatabaseAdvice ends a refusal that takes a task for a database.
const NoDatabaseAdvice = "If the task isn't a database, give it database = false (in a Compose file, x-cube: {database: false})"

const setPasswordAdvice = "set the new password in the database, for PostgreSQL with ALTER USER."

// SecretUnderData warns that a task with data gets a new value of a secret that is no known password.
func SecretUnderData(job, task, secret string) api.Problem {
	return JobWarning(job, fmt.Sprintf("task %q has data, and gets the new value of secret %q", task, secret),
		"If its data needs the old value, run 'cube secret revert "+secret+"'.")
}

// VariableNotSecret warns that setting a secret hasn't changed the variable of the same name.
func VariableNotSecret(j *api.Job, name string) api.Problem {
	hint := fmt.Sprintf("Change its .env file, or write %s = secret(%[1]q) in its env. Then run the job.", name)
	if j.IsCompose() {
		hint = fmt.Sprintf("A Compose project takes variables from its .env file, which Cube encrypts too. Set it there, and run the job. Only a task file can say %s = secret(%[1]q).", name)
	}
	return JobWarning(j.Name, fmt.Sprintf("job %q has a variable %s, but doesn't use this secret", j.Name, name), hint)
}

func secondWriter(l *api.Loss) string {
	return fmt.Sprintf("Cube can't reach %s, where an instance may still be running and writing to %s. Make sure that the machine is switched off", l.Data.NodeName, writtenTo(l))
}

func writtenTo(l *api.Loss) string {
	if l.Directory != "" {
		return "shared directory " + l.Directory
	}
	return cmp.Or(l.HostPath, "volume "+l.Data.Volume)
}

// MachineAlive is the message of an api.LossSecondWriter for a machine that is evidently still on. sign is the
// evidence.
func MachineAlive(l *api.Loss, n *api.Node, sign string) string {
	if n.Restored {
		return fmt.Sprintf("%s is still on (%s), but has not connected since the servers were rebuilt, so it may be writing to %s. If these servers replace the old ones, reconnect the machine or switch it off. If they are only a rehearsal, run 'cube node remove -force %[1]s' on them", l.Data.NodeName, sign, writtenTo(l))
	}
	return fmt.Sprintf("%s is still on (%s), so an instance may still be writing to %s there. Repair its agent and its network, or switch the machine off", l.Data.NodeName, sign, writtenTo(l))
}

func endedBackups(l *api.Loss, volume string) string {
	if l.Kind == api.LossContinuous {
		return "the backups of " + volume + " would no longer be continuous, so all writes since the latest one would be at risk. To keep them as they are, run a file that has its backup settings"
	}
	return "the backups of " + volume + " would end. To keep them, run a file that has its backup settings"
}

func deletedData(l *api.Loss, volume string) string {
	if l.Trashed != "" {
		return fmt.Sprintf("this would delete copy %.8s of %s from the trash. %s", l.Trashed, volume, undoHint(l))
	}
	return "this would delete data of " + volume + ". " + undoHint(l)
}

func undoHint(l *api.Loss) string {
	switch {
	case l.Data.Lost:
		return "If the node returns, Cube keeps its copy"
	case l.Permanent:
		return "That can't be undone"
	}
	return "It can be recovered for " + durationRoundedUp(api.TrashRetention)
}

func releasedData(d *api.VolumeData, volume string) string {
	if d.Seed != "" {
		return fmt.Sprintf("%s would get the project's %s again, without anything that it has changed in %s.%s",
			d.Instance, d.Seed, volume, rescueHint(d))
	}
	return d.Instance + " would start without its data in " + volume + "." + rescueHint(d)
}

func replacedData(l *api.Loss, volume string) string {
	what := "another copy would take the place of the data in " + volume
	if !l.Since.IsZero() {
		what = "the backup would replace the data in " + volume + ", and lacks all writes since " + formatMoment(l.Since)
	}
	return what + ". " + undoHint(l)
}

func formatMoment(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 MST") }

// rescueHint names the command that saves the data, after a space.
func rescueHint(d *api.VolumeData) string {
	switch {
	case !d.Lost:
		return fmt.Sprintf(" To take it to another node, run 'cube volume move -from %s -to <node> %s'", d.NodeName,
			d.Volume)
	case d.RestoreCommand() != "":
		return " To get it from its backup, run '" + d.RestoreCommand() + "'"
	}
	return " It has no backup"
}

// LossError returns the error for a change that needs consent. Each loss must have its message. The error has a line
// for the first loss of each kind and name, and ends with the flags that accept all of them.
func LossError(losses []api.Loss) *api.Error {
	var lines, flags []string
	accept := ". To go ahead, add "
	for i, l := range losses {
		alike := func(o api.Loss) bool {
			return o.Kind == l.Kind && o.Name == l.Name
		}
		if slices.IndexFunc(losses, alike) == i {
			lines = append(lines, l.Message+alsoLost(&l, losses[i+1:], alike))
		}
		flag := "-accept-loss " + l.Name
		if l.Kind == api.LossSecondWriter {
			flag = "-machine-is-off " + l.Name
		}
		if !slices.Contains(flags, flag) {
			flags = append(flags, flag)
		}
	}
	accept += strings.Join(flags, " ")
	if slices.ContainsFunc(losses, func(l api.Loss) bool { return l.Name == "" }) {
		accept = ""
	}
	message := strings.Join(lines, ".\nAlso, ")
	if slices.ContainsFunc(losses, comesFromSettings) {
		message += ".\nThe file replaces all settings. To change only some, start from the output of 'cube settings show'"
	}
	return &api.Error{Code: api.CodeDataLoss, Losses: losses, Message: message + nothingChanged + accept}
}

const nothingChanged = ".\nNothing was changed"

func comesFromSettings(l api.Loss) bool { return l.Kind == api.LossStore || l.Kind == api.LossSetting }

// alsoLost names the other data that the consent to a loss would cover.
func alsoLost(first *api.Loss, rest []api.Loss, alike func(api.Loss) bool) string {
	name := func(l *api.Loss) string {
		if l.Kind == api.LossSecondWriter {
			return l.Data.NodeName
		}
		if l.Data.NodeName == "" {
			return l.Data.Instance
		}
		return cmp.Or(l.Data.Instance, "the copy") + " on " + l.Data.NodeName
	}
	var others []string
	for _, l := range rest {
		if alike(l) && name(&l) != name(first) {
			others = append(others, name(&l))
		}
	}
	if len(others) == 0 {
		return ""
	}
	return ". The same goes for " + brief.List(slices.Compact(others), 10)
}
