package wording

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
)

// maxLossNames keeps the forecast short. It applies to each list of names, and to the sentences of each kind.
const maxLossNames = 3

// MachineLoss says in a few sentences what would happen if a machine died.
func MachineLoss(m *api.MachineLoss, now time.Time) (lines []string) {
	if m.Alone {
		lines = []string{"Everything stops: it is the only machine."}
	} else {
		lines = append(stopLines(m), failoverLines(m.Failover)...)
	}
	lines = append(lines, serverLossLines(m.Servers, "It is the only server")...)
	switch m.Edge {
	case api.EdgeLossByHand:
		lines = append(lines, "Visitors whom DNS sends to it fail until you change the records.")
	case api.EdgeLossManaged:
		lines = append(lines, "Visitors whom DNS sends to it fail until Cube has changed the records.")
	}
	return append(lines, dataLossLines(m.Data, now)...)
}

// serverLossLines takes the words that say that no server is left.
func serverLossLines(l api.ServerLoss, noneLeft string) []string {
	restore := noneLeft + ", so nothing restarts or recovers until you restore the cluster: see 'cube operator backup restore -h'."
	switch l {
	case api.ServersMinority:
		return []string{"The servers lose their majority, so nothing restarts or recovers until you rebuild the cluster: see 'cube node recover -h'."}
	case api.ServersRestore:
		return []string{restore}
	case api.ServersAtRisk:
		return []string{restore, "If the backup store is on this machine too, everything is lost."}
	case api.ServersGone:
		return []string{noneLeft + ", and the cluster has no backup: nothing restarts, and all jobs, secrets and certificates are lost."}
	}
	return nil
}

// stopLines says what stops, and until when.
func stopLines(m *api.MachineLoss) (lines []string) {
	hasSite := func(o api.Outage) bool { return o.Site != "" }
	switch {
	case m.Edge == api.EdgeLossOnly:
		lines = append(lines, "All sites stop until you make another node an edge with 'cube node edge', and point DNS at it.")
	case m.Freezes:
		lines = append(lines, "The jobs with failover freeze, and their sites stop.")
	case len(m.Outages)+len(m.Failover) == 0 && m.Recover == "":
		lines = append(lines, "No task stops.")
	case !slices.ContainsFunc(m.Outages, hasSite):
		lines = append(lines, "No site is known to stop.")
	}
	var sentences []string
	for _, g := range groupOutages(m.Outages) {
		sentences = append(sentences, g.sentence(m.Recover))
	}
	lines = append(lines, shortened(sentences, "outage")...)
	namesCommand := func(line string) bool { return strings.Contains(line, m.Recover) }
	if m.Recover != "" && !slices.ContainsFunc(lines, namesCommand) {
		lines = append(lines, "What needs its data waits until you run '"+m.Recover+"'.")
	}
	if l := m.Unplaced; l != nil {
		lines = append(lines, fmt.Sprintf("%s can't run elsewhere%s.", l.Instance, whyNoNode(l.Lacks)))
	}
	return lines
}

func shortened(sentences []string, noun string) []string {
	if more := len(sentences) - maxLossNames; more > 1 {
		return append(sentences[:maxLossNames], fmt.Sprintf("For %s, use -json.", count(more, "more "+noun)))
	}
	return sentences
}

// outageGroup is the outages that fit into one sentence.
type outageGroup struct {
	api.Outage
	sites, tasks []string
}

// groupOutages takes outages that are sorted worst first. It leaves out those of a site that surely stops for longer.
func groupOutages(all []api.Outage) (groups []*outageGroup) {
	surely := map[string]api.LossOutcome{}
	for _, o := range slices.Backward(all) {
		if !o.Guess {
			surely[o.Site] = o.Outcome
		}
	}
	for _, o := range all {
		worst, isSure := surely[o.Site]
		covered := o.Outcome.Rank() < worst.Rank() || (o.Guess && o.Outcome == worst)
		if o.Site != "" && isSure && covered {
			continue
		}
		i := slices.IndexFunc(groups, func(g *outageGroup) bool { return readAlike(g.Outage, o) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, &outageGroup{Outage: o})
		}
		g := groups[i]
		g.sites = appendNew(g.sites, o.Site)
		g.tasks = appendNew(g.tasks, outageTask(o))
	}
	return groups
}

// readAlike reports whether two outages only differ in their names.
func readAlike(a, b api.Outage) bool {
	sameForm := a.Guess == b.Guess && (a.Site == "") == (b.Site == "")
	return sameForm && a.Outcome == b.Outcome && a.Lacks == b.Lacks && a.LocalImage == b.LocalImage
}

func appendNew(names []string, name string) []string {
	if name == "" || slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}

func outageTask(o api.Outage) string {
	switch {
	case o.Job == "":
		return "a task in another namespace"
	case api.ShortName(o.Job) == o.Task:
		return o.Job
	}
	return o.Job + "/" + o.Task
}

func (g *outageGroup) sentence(recover string) string {
	subjects, tasks := g.sites, brief.List(g.tasks, maxLossNames)
	if len(subjects) == 0 {
		subjects, tasks = g.tasks, "it"
		if len(subjects) > 1 {
			tasks = "they"
		}
	}
	stops := brief.List(subjects, maxLossNames) + " " + thirdPerson("stop", len(subjects))
	if g.Guess {
		stops = brief.List(subjects, maxLossNames) + " may stop"
	}
	restarts := " until " + tasks + " " + thirdPerson("restart", len(g.tasks)) + " elsewhere"
	image := ""
	if g.LocalImage {
		image = " That needs a node that also has the image, which is in no registry."
	}
	switch g.Outcome {
	case api.LossStuck:
		return stops + ", and " + tasks + " can't run elsewhere" + whyNoNode(g.Lacks) + "."
	case api.LossCommand:
		return stops + " until you run '" + recover + "'." + image
	case api.LossFailover:
		return stops + " until Cube has recovered " + tasks + " elsewhere."
	case api.LossUnchecked:
		return stops + restarts + ", if there is room." + image
	}
	return stops + restarts + "." + image
}

// thirdPerson returns a regular verb for n subjects.
func thirdPerson(verb string, n int) string {
	if n == 1 {
		return verb + "s"
	}
	return verb
}

func dataLossLines(data []api.DataAtRisk, now time.Time) (lines []string) {
	var unprotected []string
	for _, d := range data {
		if d.AtMost == 0 {
			unprotected = append(unprotected, d.Volume)
			continue
		}
		if d.Off {
			lines = append(lines, d.Volume+" loses all writes since its backups were turned off.")
			continue
		}
		line := d.Volume + " loses up to " + durationRoundedUp(d.AtMost) + " of writes"
		if d.StoreAtRisk {
			line += ", or everything if the backup store is on this machine"
		}
		if d.Dump {
			lines = append(lines, line+". You have to load its dump by hand.")
		} else {
			lines = append(lines, line+". "+Rehearsals(d.Rehearsals, now))
		}
	}
	lines = shortened(lines, "volume")
	if len(unprotected) > 0 {
		lines = append(lines, fmt.Sprintf("%s %s everything: there is no good backup.",
			brief.List(unprotected, maxLossNames), thirdPerson("lose", len(unprotected))))
	}
	return lines
}

// OtherLosses sums up the machines of a large cluster that the forecast doesn't list.
func OtherLosses(others map[api.LossOutcome]int, room *api.NodeLossCheck) []string {
	var parts []string
	add := func(n int, what string) {
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, what))
		}
	}
	add(others[api.LossStuck], "would stop a task that can't run elsewhere")
	add(others[api.LossCommand], "would need a command")
	add(others[api.LossFailover], "would stop a task until Cube has recovered it")
	add(others[api.LossRestarts]+others[api.LossUnchecked], "would stop a task until it restarts elsewhere")
	add(others[api.LossHarmless], "would stop nothing")
	return []string{"Of the machines that are not listed, " + strings.Join(parts, ", ") + ".",
		"Room for the instances of any one node: " + room.Summary + "."}
}
