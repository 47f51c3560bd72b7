package wording

import (
	"fmt"

	"cube/api"
)

func hostPathLoss(l *api.Loss) string {
	d := &l.Data
	switch l.Kind {
	case api.LossCovered:
		return fmt.Sprintf("a new mount at %.200q would hide any files that %s has there in %s on %s. To keep using them, leave that mount out", l.Path, d.Instance, l.HostPath, d.NodeName)
	case api.LossRemounted:
		return fmt.Sprintf("%s would no longer write to %s on %s, and may start without the files that it has there. To keep using them, keep mounting the path at %s", d.Instance, l.HostPath, d.NodeName, l.Path)
	case api.LossRenamed:
		return fmt.Sprintf("this job takes the place of job %q in its file or directory, which has written to %s on %s. It could start on another node without those files, or write to them beside that job. Before you go ahead, stop that job, and give this one a constraint for %[3]s", d.Job, l.HostPath, d.NodeName)
	case api.LossImageVolume:
		return newImageVolume(l, l.HostPath+" on "+d.NodeName)
	case api.LossSplit:
		return fmt.Sprintf("other instances would write to %s beside %s. On one node that corrupts a database, and on several they don't see each other's files. Keep one instance at a time, without canaries or start-first, or mount the path with :ro", l.HostPath, d.Instance)
	}
	return fmt.Sprintf("%s could start on another node, without the files that it has written to %s on %s. Cube doesn't move a host path, so copy them first if you need them. If Cube can't reach the machine, switch it off, or two instances may run", d.Instance, l.HostPath, d.NodeName)
}

// WritesBeside tells a new job that another one has written to its host path.
func WritesBeside(job string, b *api.HostBinding) api.Problem {
	return JobWarning(job, fmt.Sprintf("job %q writes to %s, which job %q has also written to on %s", job, b.Source, b.Job, b.NodeName),
		fmt.Sprintf("If it is that job under a new name, stop that one, and give this one a constraint for %s.", b.NodeName))
}

// UnlockedDirectory tells a new job that it reaches a shared directory as a host path.
func UnlockedDirectory(job, path, directory string) api.Problem {
	return JobWarning(job, fmt.Sprintf("job %q writes to shared directory %s by its path, %s, so Cube doesn't keep its instances apart", job, directory, path),
		fmt.Sprintf("If it is a database, mount %s as a volume instead.", directory))
}
