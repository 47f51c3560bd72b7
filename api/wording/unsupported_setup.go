package wording

import "cube/api"

// These are sentences without their periods.
const (
	// UsernsRemap says what is wrong with a node whose engine remaps users.
	UsernsRemap = "Docker runs with userns-remap, which Cube doesn't support"
	// UsernsRemapAdvice says what to do about it.
	UsernsRemapAdvice = "Remove userns-remap from /etc/docker/daemon.json or from dockerd's flags, and restart Docker. It then no longer shows its current images, containers and named volumes"
	// OldResticAdvice says how to replace a restic that is too old.
	OldResticAdvice = "Download a newer one from https://github.com/restic/restic/releases, and install it as /usr/local/bin/restic"
)

// OldRestic describes a version of restic before api.MinResticVersion.
func OldRestic(version string) string {
	return "restic " + version + " is too old: backups of volumes need " + api.MinResticVersion + " or later"
}

// UnsupportedSetupProblems describes the programs and settings of a node that Cube doesn't work with. A node that is
// down has none, because nobody could fix them.
func UnsupportedSetupProblems(n *api.Node) (problems []api.Problem) {
	if n.Status == api.NodeDown {
		return nil
	}
	if version := n.Attributes[api.AttributeOldRestic]; version != "" {
		problems = append(problems, nodeProblem("old-restic", n, "restic is too old",
			"The node has restic "+version+", but backups of volumes need "+api.MinResticVersion+" or later.",
			OldResticAdvice+"."))
	}
	if n.RemapsUsers() {
		problems = append(problems, nodeProblem("userns-remap", n, "Docker's userns-remap is not supported",
			"Tasks on this node may be unable to use their volumes, secret files and seeds.",
			UsernsRemapAdvice+"."))
	}
	return problems
}
