package volumebackup

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
)

// dumpAdvice returns the refusal to restore a dump, with the commands that load it.
func dumpAdvice(state *fsm.Snapshot, m *manifest, home api.VolumeBinding, homeWorks bool) error {
	first := ""
	switch {
	case home.Job == "":
		first = fmt.Sprintf("Run job %s, and wait until it is healthy. ", m.Job)
		home = api.VolumeBinding{Job: m.Job, Task: m.Task, Slot: m.Slot}
	case !homeWorks:
		first = fmt.Sprintf("To give %s an empty volume, %srun 'cube volume release -node %.8s %s', %sand wait until it is healthy. ",
			home.Instance(), beforeRelease(state, home), home.NodeID, m.fullName(), afterRelease(state, home))
	default:
		first = fmt.Sprintf("That database must be empty, or rows end up in it twice. If it isn't, run 'cube stop %s' and 'cube volume delete -node %s %s', which can be undone, and run the job again. ", home.Job,
			home.NodeName, m.fullName())
	}
	for _, w := range view.OlderDataWarnings(state, m.namespace(), m.Volume, m.Time) {
		first = "Note that " + w.Line() + ". " + first
	}
	return api.Errorf(api.CodeInvalid, "backup %.8[1]s is a dump, which only its database can load. %[2]sTo load it, run: cube volume backup get %[3]s %.8[1]s > dump && cube task exec -i -instance %[4]d %[5]s/%[6]s -- %[7]s < dump",
		m.ID, first, m.fullName(), home.Slot, home.Job, home.Task, m.Loader)
}

// beforeRelease returns the steps that end the instances which a lost node still seems to run.
func beforeRelease(state *fsm.Snapshot, home api.VolumeBinding) (steps string) {
	for row := range state.JobRows(home.Job) {
		if row.Node != home.NodeID || !row.Wanted() {
			continue
		}
		if !mounts(state, row, home.Volume) {
			continue
		}
		if state.JobVersion(row.Job, row.Version).Task(row.Task).Disconnect.Tolerated() {
			steps += fmt.Sprintf("run 'cube alloc stop %.8s', ", state.Text().Format(row.ID))
		}
	}
	n := state.Node(home.NodeID)
	seemsUp := n != nil && n.Status != api.NodeDown
	if seemsUp && state.NodeVolumes(n.ID)[home.Volume].Writers > 0 {
		return "wait until node " + n.Name + " is down, " + steps
	}
	return steps
}

// afterRelease returns the step that brings back the volumes without which the instance can't start.
func afterRelease(state *fsm.Snapshot, home api.VolumeBinding) string {
	for _, v := range state.VolumeSetOf(state.VolumeAt(home.NodeID, home.Volume)).Volumes {
		if node := state.LostNode(home.NodeID); v.Name != home.Volume && v.Home().NodeID == home.NodeID && node != "" {
			return "then '" + api.RecoverCommand(node) + "' for its other volumes, "
		}
	}
	return ""
}

// loaderFor returns the command that loads the output of a backup command. It only copies the arguments that it knows,
// because others may hold a password.
func loaderFor(command []string) string {
	const unknown = "YOUR-LOAD-COMMAND"
	program, load := path.Base(command[0]), []string{"psql"}
	if program != "pg_dump" && program != "pg_dumpall" {
		return unknown
	}
	if program == "pg_dumpall" {
		load = append(load, "-d", "postgres")
	}
	plain := func(word string) bool { return api.CheckName(strings.ReplaceAll(word, "_", "-")) == nil }
	for args := command[1:]; len(args) > 0; args = args[1:] {
		word := args[0]
		takesName := word == "-U" || word == "-d"
		switch {
		case takesName && len(args) > 1 && plain(args[1]):
			load = append(load, word, args[1])
			args = args[1:]
		case word == "-Fc" || word == "--format=custom":
			load[0] = "pg_restore"
		case word == "--clean", word == "-c", word == "--if-exists":
			continue // They only affect what the dump contains.
		case plain(word):
			load = append(load, "-d", word)
		default:
			return unknown
		}
	}
	if load[0] == "pg_restore" && !slices.Contains(load, "-d") {
		return unknown
	}
	return strings.Join(load, " ")
}
