package wording

import (
	"errors"
	"fmt"
	"strings"

	"cube/api"
)

// LostMachineAdvice is what every screen says about a machine that may be dead. node is what selects it.
func LostMachineAdvice(node string) string {
	return "If the machine is gone for good, run '" + api.RecoverCommand(node) + "'"
}

// WithWarnings adds a restore's warnings to the refusal that asks for its consent. It returns other errors as they are.
func WithWarnings(err error, warnings []api.Problem) error {
	refusal, ok := errors.AsType[*api.Error](err)
	if !ok || len(refusal.Losses) == 0 || len(warnings) == 0 {
		return err
	}
	losses, ending, _ := strings.Cut(refusal.Message, nothingChanged)
	for _, w := range warnings {
		losses += ".\nAlso, " + strings.TrimSuffix(strings.TrimSpace(w.Summary+". "+w.Hint), ".")
	}
	return &api.Error{Code: refusal.Code, Losses: refusal.Losses, Message: losses + nothingChanged + ending}
}

// GoesAlong says that a restore to another node moves one more volume.
func GoesAlong(job, volume, node string) api.Problem {
	return JobWarning(job, fmt.Sprintf("volume %s must be on the same node, so it moves to %s with its current data", volume, node), "")
}

// KeepsItsData warns that a restore only takes one of an instance's volumes back in time.
func KeepsItsData(job, volume string) api.Problem {
	return JobWarning(job, fmt.Sprintf("volume %s of the same instance doesn't go back to that moment", volume),
		fmt.Sprintf("If their files must fit together, stop the job first, and also restore its backup of the same time: see 'cube volume backup list %s'.", volume))
}

// AlsoLost says that a restore starts nothing, because another volume is still missing.
func AlsoLost(job string, d *api.VolumeData) api.Problem {
	return JobWarning(job, fmt.Sprintf("nothing starts without volume %s, which was on %s", d.Volume, d.NodeName),
		"For the ways to get it back, see 'cube status'.")
}

// NoCommonMoment warns that a recovery gives an instance a state that it never had.
func NoCommonMoment(job string, volumes []string) api.Problem {
	return JobWarning(job, fmt.Sprintf("volumes %s have no backups from the same moment, so their files may not fit together", strings.Join(volumes, " and ")),
		"If the program doesn't start, try other backups with 'cube volume restore'.")
}

// PassedOverBackup says why a recovery doesn't use a volume's latest backup.
func PassedOverBackup(job, volume, backup string) api.Problem {
	return JobWarning(job, fmt.Sprintf("volume %s has the newer backup %s, but the other volumes of its instance have none from that moment", volume, backup),
		"It stays in the store, and you can restore it afterward.")
}

// UndoneRelease warns that restored data is from before a task's release step. then is the version that ran at that
// time, or nil if there is none to go back to.
func UndoneRelease(job string, t *api.Task, then *api.Job) api.Problem {
	task := t.Name
	hint := fmt.Sprintf("Once it is restored, run the step again with 'cube task exec -release %s/%s'", job, task)
	if api.TraitsOf(t.Driver).Program { // It has no fresh containers.
		hint = fmt.Sprintf("Once it is restored, run the step's command with 'cube task exec %s/%s -- COMMAND'", job, task)
	}
	if then != nil {
		hint += fmt.Sprintf(", or go back to the code of that time with 'cube task revert %s %d'", job, then.Version)
	}
	return JobWarning(job, fmt.Sprintf("the data is from before the release step of %s/%s, so today's code may not work with it", job, task), hint+".")
}
