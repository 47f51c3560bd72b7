package cubetest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/command"
	"cube/command/cli"
)

// patience is how long the operator watches a command before it presses Ctrl-C.
const patience = 30 * time.Second

var (
	consentFlag = regexp.MustCompile(`(-accept-loss|-machine-is-off) ['"]?([\w:/\[\]-]+(?:\.\d+)?)`)
	suggestion  = regexp.MustCompile(`(?m)(?:'|^ +|: +)cube ([^',\n]+)`)
	// notAdvice matches commands that only read, that need a real machine, or that are mentioned without arguments.
	notAdvice = regexp.MustCompile(
		`^(agent|task init|task exec)|<copy>|\b(status|list|explain|timeline|history|logs)\b|^\S+( \S+)?( -namespace \S+)?$`)
	backupID     = regexp.MustCompile(`\b[0-9a-f]{8}\b`)
	instanceName = regexp.MustCompile(`[\w/]+\[\d\]`)
	startEmpty   = regexp.MustCompile(`To start empty instead, run 'cube (volume create [^']*)`)
	trashedCopy  = regexp.MustCompile(`^volume delete (?:-node \S+ )?[^-]\S* ([0-9a-f]{8})( |$)`)
	releaseLine  = regexp.MustCompile(`^volume release -node (\S+) db-data( |$)`)
	emptySize    = regexp.MustCompile(`Size += empty`)
	usageError   = regexp.MustCompile(`For help, run|Usage: cube`)
)

// screen is the outcome of a command.
type screen struct {
	code        int
	out, err    string
	losses      []api.Loss // those that the servers have named
	tookConsent bool       // a request with consent was not refused
}

func (s screen) refused() bool { return s.code == 1 }

func (s screen) deadEnd() bool {
	return s.refused() && s.wantsConsent() == nil && s.suggestions() == nil && !strings.Contains(s.err, "being moved")
}

// wantsConsent returns the flags that a refusal asks for, each as a match of consentFlag.
func (s screen) wantsConsent() [][]string {
	if !s.refused() {
		return nil
	}
	return consentFlag.FindAllStringSubmatch(s.err, -1)
}

func (s screen) suggestions() (lines []string) {
	for _, m := range suggestion.FindAllStringSubmatch(s.out+s.err, -1) {
		if !notAdvice.MatchString(m[1]) {
			lines = append(lines, strings.ReplaceAll(m[1], `"`, ""))
		}
	}
	return lines
}

// cube runs a line in the real CLI.
func (o *operator) cube(line string) screen {
	ctx, cancel := context.WithTimeout(o.t.Context(), 4*patience+o.extraPatience)
	defer cancel()
	server := o.Servers[slices.IndexFunc(o.Servers, (*Agent).Running)]
	transport := &http.Transport{DisableKeepAlives: true, DialContext: server.dialAPI}
	var s screen
	var mu sync.Mutex // guards s
	client := rest.NewTransportClient(roundTripper(func(r *http.Request) (*http.Response, error) {
		fmt.Fprintln(&o.requests, r.Method, r.URL.EscapedPath())
		if o.beforeRequest != nil {
			o.beforeRequest(r)
		}
		response, err := transport.RoundTrip(r)
		losses := lossesIn(response)
		mu.Lock()
		defer mu.Unlock()
		s.losses = append(s.losses, losses...)
		if r.Header.Get(rest.HeaderAcceptLoss) != "" && (err != nil || response.StatusCode/100 != 4) {
			s.tookConsent = true
		}
		return response, err
	}))
	var out, err log
	meta := &cli.Meta{Stdin: strings.NewReader(o.stdin), Stdout: &out, Stderr: &err, Context: ctx, Now: time.Now,
		Getenv:  o.getenv,
		Environ: func() []string { return []string{"DOCKER_HOST=unix:///none"} },
		Size:    func() (int, int, bool) { return 0, 0, false },
		Connect: func(string) (api.Cluster, error) { return client, nil },
		Interrupt: func(ctx context.Context) (context.Context, context.CancelFunc) {
			return context.WithTimeout(ctx, patience+o.extraPatience)
		},
	}
	code := command.Run(meta, strings.Fields(line))
	mu.Lock() // A request that the command has abandoned may still be ending.
	defer mu.Unlock()
	s.code, s.out, s.err = code, out.String(), err.String()
	return s
}

// lossesIn returns what a refusal or the plan for a lost node names. The response may be nil, and stays readable.
func lossesIn(r *http.Response) []api.Loss {
	if r == nil || (r.StatusCode < 400 && !strings.HasSuffix(r.Request.URL.Path, "/recovery")) {
		return nil
	}
	var body struct {
		Losses []api.Loss
		api.NodeRecovery
	}
	text, _ := io.ReadAll(r.Body) // The CLI reports what is wrong with it.
	r.Body.Close()
	r.Body = io.NopCloser(bytes.NewReader(text))
	_ = json.Unmarshal(text, &body)
	kinds := map[api.RecoveryAction]api.LossKind{api.RecoverRestore: api.LossReplaced,
		api.RecoverEmpty: api.LossReleased, api.RecoverSeed: api.LossReleased, api.RecoverDrop: api.LossNodeRemoved}
	for _, step := range body.Steps {
		body.Losses = append(body.Losses, api.Loss{Kind: kinds[step.Action], Name: step.Consent(), Since: step.Until,
			Trashed: step.Trashed, Data: api.VolumeData{Volume: step.Volume, NodeName: body.NodeName}})
	}
	return body.Losses
}

// consentsIn returns the losses that a line accepts, of those that Cube has named when it refused the line.
func (o *operator) consentsIn(line string) (accepted []*consent) {
	if !consentFlag.MatchString(line) {
		o.asked = nil
	}
	for _, l := range o.asked {
		if !strings.Contains(line+" ", "-accept-loss "+l.Name+" ") {
			continue
		}
		if l.Trashed != "" { // The model knows a copy in the trash by its volume.
			l.Name = l.Data.Volume
		}
		c := &consent{kind: string(l.Kind), volume: l.Name, machine: l.Data.NodeName, since: l.Since,
			path: when(l.Kind == api.LossCovered, l.Path), permanent: l.Permanent, given: time.Now()}
		patterns := []string{"/client/volumes/" + l.Name}
		if m := trashedCopy.FindStringSubmatch(line); m != nil {
			c.kind = "trash"
			patterns = []string{"/client/volumes/.trash/*" + m[1] + "*"}
		} else if l.Name == "db-data" {
			patterns = append(patterns, "-srv")
		}
		c.rows = rowsIn(filepath.Join(o.disks(), c.machine), patterns)
		accepted = append(accepted, c)
	}
	return accepted
}

func rowsIn(prefix string, patterns []string) (rows []string) {
	for _, pattern := range patterns {
		dirs, _ := filepath.Glob(prefix + pattern) // The patterns are valid.
		for _, dir := range dirs {
			rows = append(rows, slices.Concat(rowsBelow(dir)...)...)
		}
	}
	return rows
}

func (o *operator) getenv(name string) string {
	if name == "CUBE_NAMESPACE" && o.namespace != api.DefaultNamespace && !o.pasting {
		return o.namespace
	}
	if name == "XDG_CONFIG_HOME" {
		return filepath.Join(o.dir, ".config")
	}
	return ""
}

// enter runs a line as a part of the story, and says yes to any question.
func (o *operator) enter(line string) screen {
	o.readReports()
	o.tell("cube %s", line)
	o.entered = time.Now()
	accepted := o.consentsIn(line)
	o.grant(accepted)
	s := o.cube(line)
	if s.refused() && strings.Contains(s.err, "-yes") && strings.Contains(o.cube(line+" -h").out, "  -yes") {
		s = o.cube(line + " -yes")
	}
	o.asked = append(o.asked, s.losses...)
	o.accepted = append(o.accepted, accepted...)
	if !s.tookConsent || strings.Contains(s.out, "Failed to restore") {
		o.revoke(accepted)
	}
	if m := releaseLine.FindStringSubmatch(line); m != nil && s.code == 0 {
		o.noteRelease(place{name: "db-data", machine: o.named(m[1]).Name})
	}
	if words := strings.Fields(line); strings.HasPrefix(line, "volume handover ") && s.code == 0 {
		o.handed, o.heir = words[len(words)-2], api.ShortName(words[len(words)-1])
	}
	if *verbose {
		o.tell("    exit code %d\n%s%s", s.code, s.out, s.err)
	} else if s.refused() {
		o.tell("    %.200s", strings.Join(strings.Fields(strings.ReplaceAll(s.err, o.dir+"/", "")), " "))
	}
	if usageError.MatchString(s.err) {
		o.fail("not a valid command: cube %s\n%s", line, s.err)
	}
	return s
}

// insist runs a line. If the operator is in the mood, it adds the flags that Cube asks for. But it never says that a
// machine is off unless that is true.
func (o *operator) insist(line string) screen {
	s := o.enter(line)
	if chosen := o.choose(line, s); chosen != line {
		return o.insist(chosen)
	}
	if !o.consents || s.wantsConsent() == nil {
		return s
	}
	longer := line
	for _, m := range s.wantsConsent() {
		if m[1] == "-machine-is-off" && !o.isOff(m[2]) {
			return s
		}
		if flag := " " + m[1] + " " + m[2]; !strings.Contains(longer+" ", flag+" ") {
			longer += flag
		}
	}
	if longer == line {
		o.fail("consent doesn't work: cube %s\n%s", line, s.err)
		return s
	}
	return o.insist(longer)
}

// choose returns the line with one of the choices that its refusal offers, if there are any.
func (o *operator) choose(line string, s screen) string {
	if strings.Contains(s.err, "give an ID instead of latest") {
		return strings.Replace(line, "latest", pick(o.r, backupID.FindAllString(s.err, -1)...), 1)
	}
	if strings.Contains(s.err, "select one") && strings.Contains(s.err, "-instance") &&
		!strings.Contains(line, "-instance") {
		return line + " -instance " + pick(o.r, instanceName.FindAllString(s.err, -1)...)
	}
	return line
}

// try is like insist. After a refusal, it may do what Cube suggests, and try again.
func (o *operator) try(format string, args ...any) screen {
	line := fmt.Sprintf(format, args...)
	s := o.insist(line)
	if s.refused() && len(s.suggestions()) > 0 && o.r.IntN(3) > 0 {
		o.follow(s.suggestions())
		return o.insist(line)
	}
	return s
}

// harmless is like try for a command that endangers no volume. Unless some of its data is given up, Cube must not ask
// for consent. If all is well, it must not refuse for any other reason either.
func (o *operator) harmless(a *app, format string, args ...any) screen {
	atRisk := o.find(func(t dataset) bool { return t.app == a.name && (t.givenUp() || a.hasDropped(t)) })
	if len(atRisk) > 0 {
		s := o.try(format, args...)
		if len(o.asked) > 0 {
			o.count("asked about a harmless command: data is given up")
		}
		return s
	}
	// The consent to a second instance that never ran ends with its job, or with a count of 0.
	status := o.jobOf(a)
	neverSplit := a.count > 1 && (status == nil || status.Job.Tasks[0].Count == 0) &&
		o.find(func(t dataset) bool { return t.app == a.name && t.slot > 0 }) == nil
	s := o.enter(fmt.Sprintf(format, args...))
	if neverSplit && len(s.losses) == 1 && s.losses[0].Kind == api.LossSplit {
		o.count("asked again about a split that never happened")
		return s
	}
	if o.excuseHiddenPath(s) {
		return o.try(format, args...)
	}
	handedAway := func(l api.Loss) bool {
		return l.Kind == api.LossRenamed && o.heir != a.job && o.heir == api.ShortName(l.Data.Job)
	}
	if slices.ContainsFunc(s.losses, handedAway) {
		o.count("asked about a volume that was handed to another job")
		return s
	}
	if s.wantsConsent() != nil || (s.refused() && a.settled && o.allIsWell(false)) {
		o.fail("a harmless command was refused: %s", s.err)
	}
	a.settled = false
	return s
}

// excuseHiddenPath reports whether a command has only asked about host paths that a restore of the cluster has hidden.
func (o *operator) excuseHiddenPath(s screen) bool {
	notHidden := func(l api.Loss) bool { return l.Kind != api.LossRemounted || !o.hiddenByRestore(l.HostPath) }
	if len(s.losses) == 0 || slices.ContainsFunc(s.losses, notHidden) { // Each instance has a loss of its own.
		return false
	}
	o.count("asked about a host path that a cluster restore has hidden")
	return true
}

// follow runs one of the commands that Cube has suggested. It must work, or lead to another step.
func (o *operator) follow(suggestions []string) screen {
	suggestions = slices.DeleteFunc(suggestions, func(line string) bool { return !o.mayType(line) })
	if len(suggestions) == 0 {
		return screen{}
	}
	suggested := pick(o.r, suggestions...)
	line := strings.NewReplacer("<node>", o.workingMachine().Name, "NODE", o.workingMachine().Name).Replace(suggested)
	well := o.allIsWell(true) && !strings.HasPrefix(line, "volume backup now") // That is for finding the cause.
	o.tell("follow Cube's advice:")
	o.pasting = true
	defer func() { o.pasting = false }()
	s := o.insist(line)
	if !s.deadEnd() {
		return s
	}
	movedAway := slices.ContainsFunc(o.apps, func(a *app) bool { return a.destination != "/data" })
	if movedAway && strings.Contains(s.err, "the files are restored, but") && strings.Contains(s.err, notAllOfData) {
		o.count("restored a database that its task no longer mounts")
		return s
	}
	meetsWipe := func(volume string) bool {
		return strings.Contains(s.err, "volume "+volume+" on node ") && strings.Contains(s.err, "was emptied")
	}
	if line != suggested || !well || slices.ContainsFunc(o.wiped, meetsWipe) {
		o.count("advice failed: a fault, or a random node")
		return s
	}
	o.pause(5) // An instance may be stopping.
	s = o.insist(line)
	if s.deadEnd() {
		o.fail("a suggested command doesn't work: cube %s\n%s", line, s.err)
	}
	return s
}

// allIsWell reports whether all machines work, and all nodes are connected. A node that a machine has been before it
// rejoined is not, and it takes the servers a while to call that one down.
func (o *operator) allIsWell(orDown bool) bool {
	nodes, _, err := o.Up().ListNodes(o.t.Context(), api.Query{})
	return err == nil && len(o.faults) == 0 && !slices.ContainsFunc(nodes, func(n *api.NodeView) bool {
		return !n.Connected && !(orDown && n.Status == api.NodeDown)
	})
}

// mayType reports whether the operator agrees with all that a suggested line says. It doesn't tell Cube that a renamed
// job is another app, which is what creating a volume for that job would mean.
func (o *operator) mayType(line string) bool {
	return !strings.HasPrefix(line, "volume create") && !consentFlag.MatchString(line)
}
