package cubetest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"cube/api"
)

const (
	// announceLimit covers the most patient warning, and a machine that is expected to be away after its drain.
	announceLimit = 20 * time.Minute
	// closeLimit covers the hour for which a gap in a continuous backup is shown, and the half hour of calm that a
	// problem needs if it has kept coming back.
	closeLimit = 70 * time.Minute
)

// pager is what a person knows who only reads the webhook "ops". The random searches compare that with their own
// models. It never looks at Cube's list of problems.
type pager struct {
	chat      *chatServer
	forgotten [][2]time.Time // periods whose messages don't count
}

// alarm is a problem that was announced, and not closed since.
type alarm struct {
	id, kind, name string
	text           string // of all its messages
}

// breakage has the things that a model knows to be broken. For each, it says which alarms tell of it.
type breakage map[string]func(alarm) bool

func opsWebhook() []api.Webhook {
	return []api.Webhook{{Name: "ops", URL: api.Credential(webhookURL("ops"))}}
}

// aboutProblems leaves out the messages about events.
func (s *chatServer) aboutProblems() []chatMessage {
	return slices.DeleteFunc(s.received("ops"), func(m chatMessage) bool { return len(m.Problems) == 0 })
}

// forgetSince models a limit: servers that are restored from a snapshot don't know what was sent after it.
func (p *pager) forgetSince(snapshot time.Time) {
	p.forgotten = append(p.forgotten, [2]time.Time{snapshot, time.Now()})
}

func (p *pager) alarms() []alarm {
	open := map[string]alarm{}
	for _, m := range p.chat.aboutProblems() {
		covers := func(period [2]time.Time) bool { return m.at.After(period[0]) && !m.at.After(period[1]) }
		if slices.ContainsFunc(p.forgotten, covers) {
			continue
		}
		for _, x := range m.Problems {
			if m.State == "resolved" {
				delete(open, x.ID)
			} else {
				open[x.ID] = alarm{x.ID, x.Kind, x.Name, open[x.ID].text + m.Text + "\n"}
			}
		}
	}
	return slices.Collect(maps.Values(open))
}

// awaitAnnounced returns an error if something stays broken without an alarm.
func (p *pager) awaitAnnounced(broken func() breakage) error {
	return p.await("broken, but not announced", announceLimit, func() (unheard []string) {
		for what, tells := range broken() {
			if !slices.ContainsFunc(p.alarms(), tells) {
				unheard = append(unheard, what)
			}
		}
		return unheard
	})
}

// awaitClosed returns an error if an alarm stays open, unless one of the functions says that its cause remains.
func (p *pager) awaitClosed(remains ...func(alarm) bool) error {
	return p.await("healed, but not closed", closeLimit, func() (open []string) {
		for _, a := range p.alarms() {
			if !slices.ContainsFunc(remains, func(holds func(alarm) bool) bool { return holds(a) }) {
				open = append(open, a.kind+" "+a.id)
			}
		}
		return open
	})
}

func (p *pager) await(complaint string, limit time.Duration, missing func() []string) error {
	if holdsWithin(limit, func() bool { return len(missing()) == 0 }) {
		return nil
	}
	var messages strings.Builder
	for _, m := range p.chat.aboutProblems() {
		fmt.Fprintln(&messages, m)
	}
	return fmt.Errorf("%s after %s: %q\nThe messages:\n%s\n%s", complaint, limit, missing(), &messages,
		(&operator{Cluster: p.chat.c}).cube("status").out)
}

// aboutMachine matches the alarms about a machine whose kinds begin with the prefix.
func aboutMachine(m *Agent, prefix string) func(alarm) bool {
	return func(a alarm) bool { return a.name == m.Name && strings.HasPrefix(a.kind, prefix) }
}

// aboutJob matches a job's own alarms, and those that list it as a consequence, or name its data or an instance.
func aboutJob(job string) func(alarm) bool {
	return func(a alarm) bool {
		says := func(text string) bool { return strings.Contains(a.text, text) }
		return a.name == job || says(" "+job+": ") || says("Data of job "+job+" ") ||
			says("has stopped "+job+"[") || says("has stopped "+job+"/")
	}
}

// isAboutEmptiedVolume is for a job that has only come to a halt after the message about its volume.
func (o *operator) isAboutEmptiedVolume(a alarm, job string) bool {
	return a.kind == api.KindVolumeEmptied &&
		slices.ContainsFunc(o.apps, func(of *app) bool { return o.qualified(of.job) == job && of.volume == a.name })
}

// withPager gives an operator's cluster a webhook when it starts.
func withPager(o *operator) { o.pager = &pager{chat: o.startChat()} }

// lostNodes has the members of the cluster whose machines have a fault, or have become other nodes.
func (o *operator) lostNodes() breakage {
	nodes, _, err := o.Up().ListNodes(o.t.Context(), api.Query{})
	o.Servers[0].check(err)
	lost := breakage{}
	for _, n := range nodes {
		m := o.named(n.Name)
		hasFault := o.faults[m] != "" && o.faults[m] != removed // If it is listed, a restore has undone its removal.
		if hasFault || m.nodeID() != n.ID {
			lost["node "+n.Name+" "+n.ID] = func(a alarm) bool { return a.id == "machine/"+n.ID }
		}
	}
	return lost
}

// checkAnnounced expects an alarm for each lost node. If there is none, it expects one for each broken job. Otherwise,
// a job may be a consequence that has come after the message about its node.
func (o *operator) checkAnnounced(brokenJobs func() []string) {
	if o.failed() {
		return
	}
	err := o.pager.awaitAnnounced(func() breakage {
		broken := o.lostNodes()
		if len(broken) == 0 && brokenJobs != nil {
			for _, job := range brokenJobs() {
				broken["job "+job] = func(a alarm) bool { return aboutJob(job)(a) || o.isAboutEmptiedVolume(a, job) }
			}
		}
		return broken
	})
	if err != nil {
		o.fail("%v", err)
	}
}

// checkClosed is for a cluster whose machines are repaired. The nodes that they have been before stay lost.
func (o *operator) checkClosed(remains ...func(alarm) bool) {
	if o.failed() {
		return
	}
	err := o.pager.awaitClosed(slices.AppendSeq(remains, maps.Values(o.lostNodes()))...)
	if err != nil {
		o.fail("%v", err)
	}
}
