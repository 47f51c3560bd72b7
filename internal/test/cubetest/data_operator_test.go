package cubetest

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"cube/api"
)

// operator is a careless user of a cluster that has bad luck.
type operator struct {
	*Cluster
	*dataModel
	programs  *programs
	r         *rand.Rand
	dir       string
	apps      []*app
	faults    map[*Agent]fault
	machines  map[string]*Agent // by the IDs that they have had as nodes
	saved     snapshotFacts
	wiped     []string               // the volumes that a fault has emptied
	heir      string                 // the job that has got a volume in the latest handover
	handed    string                 // that volume
	pager     *pager                 // optional
	awayStore atomic.Pointer[string] // see resticTwin
	setting
	variety
	lostRecords bool // a configured directory has outlived its node's records, so Cube can't recognize its data

	consents bool       // its mood in this step
	asked    []api.Loss // what Cube has named since the last line without consent
	accepted []*consent // the losses that it has accepted in this step
	pasting  bool       // it copies one of Cube's commands, which must work without $CUBE_NAMESPACE
	entered  time.Time  // its latest command
	stdin    string
	requests log // the method and path of each request that the CLI has sent

	minServers    int // for stories that need an election
	moreStores    []api.BackupStore
	extraPatience time.Duration // added to patience

	beforeRequest func(*http.Request) // optional
}

// setting is what stays the same in a history.
type setting struct {
	namespace string
	hosts     []string // the machines whose configuration has a directory for the volume db-data
	shared    bool     // they have the same directory, as with NFS
}

func settingFor(seed uint64) setting {
	return setting{
		namespace: []string{"shop", api.DefaultNamespace, api.DefaultNamespace}[seed%3],
		hosts:     [][]string{{"n1", "n2"}, nil, nil, {"n1"}, nil, {"n1", "n2", "n3"}, nil}[seed%7],
		shared:    seed%7 == 5,
	}
}

func (s setting) qualified(name string) string { return api.QualifiedName(s.namespace, name) }

// app is a service with data. It stays the same app whatever the operator renames.
type app struct {
	name, paths string
	taskFile           // what the cluster last had
	volume      string // the full name of its latest volume
	settled     bool   // it runs as its file says, and nothing is under way
	variety
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// renamed switches between two names, so that old ones come back.
func renamed(name string) string {
	if short, ok := strings.CutSuffix(name, "2"); ok {
		return short
	}
	return name + "2"
}

// action is one step of a history.
type action struct {
	weight int
	do     func(*app)
}

func weightIf(applies bool, weight int) int {
	if applies {
		return weight
	}
	return 0
}

func (o *operator) commands() []action {
	return slices.Concat(o.jobCommands(), o.volumeCommands(), o.clusterCommands())
}

// edit prepares a changed file, and returns the line that runs it.
func (o *operator) edit(a *app, change func(*taskFile)) string {
	f := a.taskFile
	change(&f)
	if o.shared && f.source == "db-data" {
		f.backup = false // Cube would refuse it.
	}
	was := strings.Fields(strings.Trim(fmt.Sprintf("%+v", a.taskFile), "{}"))
	for field := range strings.FieldsSeq(strings.Trim(fmt.Sprintf("%+v", f), "{}")) {
		if !slices.Contains(was, field) {
			o.tell("in the file of %s, set %s", a.name, field)
		}
	}
	file, text := filepath.Join(o.dir, a.name, "app.hcl"), a.render(f)
	if a.compose {
		file, text = filepath.Join(o.dir, a.name, "compose.yaml"), a.renderCompose(f)
	}
	o.Servers[0].check(os.MkdirAll(filepath.Dir(file), 0o700))
	o.Servers[0].check(os.WriteFile(file, []byte(text), 0o600))
	return "run " + when(a.compose && f.inner == "host", "-accept-host-access "+o.qualified(f.job)+" ") + file
}

func (o *operator) unchanged(a *app) string { return o.edit(a, func(*taskFile) {}) }

func (o *operator) jobCommands() []action {
	harmless := func(change func(*taskFile)) func(*app) {
		return func(a *app) { o.harmless(a, "%s", o.edit(a, change)) }
	}
	risky := func(change func(*taskFile)) func(*app) {
		return func(a *app) { o.try("%s", o.edit(a, change)) }
	}
	// The volume for a VOLUME goes with its service's name, as under Compose, and would be missing from a backup.
	unlessInImage := func(change func(*taskFile)) func(*app) {
		return func(a *app) {
			if a.inner == "image" {
				risky(change)(a)
			} else {
				harmless(change)(a)
			}
		}
	}
	mountInside := func(a *app) {
		if o.heir != a.job && strings.HasPrefix(o.handed, "uploads_"+a.name) {
			o.count("the inner volume was handed to another job") // So Cube doesn't ask before this one drops it.
			return
		}
		risky(func(f *taskFile) { f.inner = pick(o.r, "", "volume", "scratch", "host", when(o.compose, "image")) })(a)
	}
	return []action{
		{2, func(a *app) { o.harmless(a, "task restart %s", a.job) }},
		{1, o.stopInstance},
		{1, o.changeSecret},
		{1, func(a *app) { o.try("secret revert %s", a.name) }},
		{1, func(a *app) { o.try("secret delete %s", a.name); o.changeSecret(a) }},
		{1, o.failDeployment},
		{2, unlessInImage(func(f *taskFile) { f.task = renamed(f.task) })},
		{1, harmless(func(f *taskFile) { f.label = renamed(f.label) })},
		{2, risky(func(f *taskFile) { f.source = renamed(f.source) })},
		{1, risky(func(f *taskFile) { f.destination = pick(o.r, "", "/elsewhere", "/uploads") })},
		{2, risky(func(f *taskFile) { f.destination = "/data" })},
		{1, risky(func(f *taskFile) { f.backup = false })},
		{2, unlessInImage(func(f *taskFile) { f.backup, f.continuous = true, o.postgres })},
		{weightIf(o.postgres, 1), risky(func(f *taskFile) { f.continuous = false })},
		{weightIf(o.nested, 10), mountInside},
		{weightIf(!o.compose, 1), risky(func(f *taskFile) { f.count = 3 - f.count })},
		{3, func(a *app) {
			o.try("task revert %s %s", a.job,
				pick(o.r, "", "previous", "1", "2 -drop-restrictions", "1 -keep-databases"))
		}},
		{weightIf(!o.compose, 2), func(a *app) { o.try("task scale %s/%s %d", a.job, a.task, 3-a.count) }},
		{1, func(a *app) { o.harmless(a, "task scale %s/%s 0", a.job, a.task) }},
		{2, func(a *app) { o.harmless(a, "stop %s", a.job) }},
		{2, func(a *app) { o.harmless(a, "stop -purge %s", a.job) }},
		{1, o.renameJob},
		{weightIf(!o.compose, 2), o.prune},
		{weightIf(!o.compose, 2), o.preview},
		{6, harmless(func(f *taskFile) { f.edit = renamed(f.edit) })},
	}
}

// prune runs an app as part of a directory, and then deletes its file or renames the job in it.
func (o *operator) prune(a *app) {
	dir := filepath.Join(o.dir, a.name)
	save := func(name, text string) {
		o.Servers[0].check(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	o.Servers[0].check(os.MkdirAll(dir, 0o700))
	save("app.hcl", a.render(a.taskFile))
	save("other.hcl", fakeTask("beside-"+a.name, "count = 0"))
	if o.harmless(a, "run %s", dir).refused() {
		return
	}
	if f := a.taskFile; o.r.IntN(3) == 0 && f.destination == "/data" {
		f.job = fmt.Sprint(a.name, o.r.IntN(1e4))
		o.tell("in %s/app.hcl, rename the job to %s", a.name, f.job)
		save("app.hcl", a.render(f))
		if !o.try("run -prune %s", dir).refused() {
			o.enter("stop " + a.job) // Nothing is pruned until the new job runs.
		}
		return
	}
	o.Servers[0].check(os.Remove(filepath.Join(dir, "app.hcl")))
	o.harmless(a, "run -prune %s", dir)
}

// preview makes a preview of an app expire, and then runs another. They have the names of the app's job and volume,
// but their programs write nothing that the model would miss.
func (o *operator) preview(a *app) {
	o.cube("namespace set review -previews 2 -preview-domain pr.test")
	o.stdin = "sample"
	o.cube("secret set review:" + a.name)
	o.enter(fmt.Sprintf("namespace delete %s review--%d", o.maybeDetach(), o.r.IntN(2)))
	idle, file := *a, filepath.Join(o.dir, "preview.hcl")
	idle.paths = ""
	if idle.inner == "host" && !a.compose {
		idle.inner = "" // Docker's host paths are refused in a preview, but those of the fake driver are not.
	}
	o.Servers[0].check(os.WriteFile(file, []byte(idle.render(idle.taskFile)), 0o600))
	o.enter(fmt.Sprintf("run -namespace review -preview %d %s", o.r.IntN(2), file))
}

func (o *operator) stopInstance(a *app) {
	all, _, _ := o.Up().JobAllocations(o.t.Context(), o.qualified(a.job), api.Query{}) // The job may be gone.
	if i := slices.IndexFunc(all, func(a *api.Allocation) bool { return a.Phase == api.PhaseRunning }); i >= 0 {
		o.harmless(a, "alloc stop %s", all[i].ID)
	}
}

func (o *operator) changeSecret(a *app) {
	o.stdin = fmt.Sprint(o.r.Uint64())
	o.harmless(a, "secret set %s", a.name)
}

// failDeployment makes Cube itself revert a version that may already have written to another volume.
func (o *operator) failDeployment(a *app) {
	o.try("%s -detach", o.edit(a, func(f *taskFile) {
		f.edit = renamed(f.edit)
		f.source = pick(o.r, f.source, renamed(f.source))
	}))
	o.pause(1)
	o.try("deployment fail %s", a.job)
}

// renameJob stops the old job first. Otherwise, nobody could tell the new one from a second app.
func (o *operator) renameJob(a *app) {
	if !o.harmless(a, "stop %s %s", pick(o.r, "", "-purge"), a.job).refused() {
		o.try("%s", o.edit(a, func(f *taskFile) { f.job = fmt.Sprint(a.name, o.r.IntN(1e4)) }))
	}
}

func (o *operator) volumeCommands() []action {
	return []action{
		{2, func(a *app) { o.try("volume backup now %s", a.volume) }},
		{1, func(a *app) { o.try("volume backup verify %s", a.volume) }},
		{1, func(a *app) { o.try("volume backup expire %s all", a.volume) }},
		{2, func(a *app) { o.enter("volume backup rehearse " + a.volume + " -- " + pick(o.r, "echo", "sleep 1h")) }},
		{4, o.moveVolume},
		{1, func(a *app) {
			o.try("volume move -detach -to %s %s", o.workingMachine().Name, a.volume)
			o.try("volume move -cancel %s", a.volume)
		}},
		{2, func(a *app) { o.try("volume restore %s %s", a.volume, pick(o.r, o.backupsOf(a.volume)...)) }},
		{6, func(a *app) {
			o.try("volume restore %s -to %s %s latest", o.maybeDetach(), o.workingMachine().Name, a.volume)
		}},
		{1, func(a *app) { o.try("volume create -node %s %s", o.machine(a).Name, pick(o.r, a.volume, a.source)) }},
		{2, func(a *app) { o.try("volume release -node %s %s", o.machine(a).Name, a.volume) }},
		{2, func(a *app) { o.try("volume delete -node %s %s", o.machine(a).Name, a.volume) }},
		{weightIf(o.postgres, 6), func(a *app) {
			moment := time.Now().Add(-pick(o.r, 8*time.Second, 20*time.Second, 90*time.Second))
			o.try("volume restore -at %s %s", moment.Format(time.RFC3339), a.volume)
		}},
		{weightIf(o.nested, 2), func(a *app) { o.try("volume release -node %s /srv/%s", o.machine(a).Name, a.name) }},
		{4, o.destroyForGood},
		{1, o.renameWithHandover},
		{3, o.recoverAnyCopy},
		{2, o.importRows},
		{3, o.destroyAndUndo},
		{weightIf(o.migrates, 6), o.undoRelease},
		{8, func(a *app) { o.follow(o.advice(a)) }},
	}
}

// renameWithHandover renames an app's job in the way that the manual describes.
func (o *operator) renameWithHandover(a *app) {
	job := fmt.Sprint(a.name, o.r.IntN(1e4))
	if o.harmless(a, "stop %s", a.job).refused() || o.try("volume handover %s %s", a.volume, job).refused() {
		return
	}
	if o.try("%s", o.edit(a, func(f *taskFile) { f.job = job })).refused() {
		// The old name must not start empty. But it has given its data away, so it could take another source.
		o.try("%s", o.unchanged(a))
		o.try("volume handover %s %s", a.volume, a.job)
	}
}

// importRows imports an old copy of the app's data from the operator's computer.
func (o *operator) importRows(a *app) {
	dir := filepath.Join(o.dir, "import")
	for path := range strings.FieldsSeq(a.paths) {
		part := dir + strings.TrimPrefix(path, "/data")
		o.Servers[0].check(os.MkdirAll(part, 0o700))
		row := o.newRow(place{scratch: true})
		o.Servers[0].check(os.WriteFile(filepath.Join(part, rowsFile), []byte(row+"\n"), 0o600))
	}
	o.try("volume import %s %s %s", pick(o.r, "", "-node "+o.workingMachine().Name), a.volume, dir)
}

func (o *operator) recoverAnyCopy(a *app) {
	copies := []string{""}
	volumes, _, _ := o.Up().ListVolumes(o.t.Context(), api.Query{Prefix: a.volume}) // There may be no leader.
	for _, v := range volumes {
		if len(v.Bindings) == 0 {
			copies = append(copies, v.ID)
		}
		for _, t := range v.Trash {
			copies = append(copies, t.ID)
		}
	}
	o.try("volume recover %s %s %.8s", o.maybeDetach(), a.volume, pick(o.r, copies...))
}

// destroyForGood frees the space of a volume, or of a copy in the trash. All other copies must stay.
func (o *operator) destroyForGood(a *app) {
	for range o.r.IntN(3) { // This fills the trash.
		o.importRows(a)
		o.pause(10)
	}
	lines := []string{"volume restore -no-undo " + a.volume + " latest",
		"volume delete -no-undo -node " + o.machine(a).Name + " " + a.volume}
	volumes, _, _ := o.Up().ListVolumes(o.t.Context(), api.Query{Prefix: a.volume}) // There may be no leader.
	for _, v := range volumes {
		for _, t := range v.Trash {
			lines = append(lines, fmt.Sprintf("volume delete %s %.8s", v.Name, t.ID))
		}
	}
	o.try("%s", pick(o.r, lines...))
}

// destroyAndUndo deletes or replaces a volume's data, and regrets it. The command that Cube prints must bring it back.
func (o *operator) destroyAndUndo(a *app) {
	inVolume := func(t dataset) bool { return t.name == a.volume && t.path == "/data" }
	before := o.find(inVolume)
	if !a.settled || len(before) != 1 || before[0].givenUp() || len(o.faults) > 0 {
		return
	}
	o.consents = true
	o.cube("node eligibility -enable " + o.named(before[0].machine).nodeID()) // An array settles on a drained node.
	o.insist("stop " + a.job)
	s := o.insist(fmt.Sprintf(pick(o.r, "volume delete -node %s %s", "volume restore -to %s %s latest"),
		before[0].machine, a.volume))
	if s.code != 0 {
		return
	}
	if o.r.IntN(2) == 0 {
		o.insist(o.unchanged(a))
	}
	undo := slices.DeleteFunc(s.suggestions(), func(line string) bool { return !strings.Contains(line, "recover") })
	o.switchBack(o.follow(undo))
	o.insist(o.edit(a, func(f *taskFile) { f.edit += when(a.array, "-again") }))
	o.pause(10)
	o.observe()
	if a.settled && !continues(o.find(inVolume)[0].rows, before[0].rows) {
		o.fail("no undo: the rows of %s are not back\n%s", before[0].place, s.out)
	}
}

// switchBack does what a restore advises if the job has gone on with another volume.
func (o *operator) switchBack(restore screen) {
	_, advice, _ := strings.Cut(restore.err, "To switch back")
	advice, _, _ = strings.Cut(advice, "\n")
	for _, line := range (screen{err: advice}).suggestions() {
		o.insist(line)
	}
}

// backupsOf returns the ways to name a volume's backups: "latest", and then the IDs, newest first.
func (o *operator) backupsOf(volume string) []string {
	ids := []string{"latest"}
	if list, err := o.Up().ListVolumeBackups(o.t.Context(), volume, api.VolumeBackupSelector{}); err == nil {
		for _, b := range list.Backups {
			ids = append(ids, b.ID[:8])
		}
	}
	return ids
}

// maybeDetach lets the next step happen in the middle of a command.
func (o *operator) maybeDetach() string { return pick(o.r, "", "", "-detach") }

func (o *operator) moveVolume(a *app) {
	a.settled = false // The nodes may be the wrong ones, which is a good reason to refuse.
	o.harmless(a, "volume move %s -from %s -to %s %s", o.maybeDetach(), o.machine(a).Name, o.workingMachine().Name,
		a.volume)
}

// advice returns the commands that the status screens suggest.
func (o *operator) advice(a *app) (lines []string) {
	for _, line := range []string{"status", "status " + a.job, "volume status " + a.volume} {
		lines = append(lines, o.cube(line).suggestions()...)
	}
	return lines
}

func (o *operator) clusterCommands() []action {
	return []action{
		{2, o.drain},
		{1, func(a *app) { o.try("node drain -cancel %s", o.machine(a).Name) }},
		{2, func(a *app) { o.try("node eligibility -enable %s", o.machine(a).Name) }},
		{1, func(*app) { o.try("rebalance -detach"); o.try("rebalance -cancel") }},
		{2, func(*app) { o.saveCluster() }},
		{2, func(*app) { o.changeSettings() }},
		{2, o.removeNode},
		{3, o.recoverNode},
	}
}

func (o *operator) drain(a *app) {
	m := o.machine(a)
	line := "node drain " + pick(o.r, "-deadline 20s ", "-force ") + m.Name
	a.settled = false // The name may belong to several nodes.
	o.harmless(a, "%s", line)
}

// changeSettings first applies a file that lacks the store, which must not work without consent. Its next file has the
// store again, and must need none.
func (o *operator) changeSettings() {
	apply := func(text, flags string) screen {
		file := filepath.Join(o.dir, "cluster.hcl")
		text += when(o.pager != nil, `notify "ops" {}`)
		o.Servers[0].check(os.WriteFile(file, []byte(text), 0o600))
		return o.enter("settings apply " + flags + file)
	}
	scheduling := fmt.Sprintf("scheduling { scheduler = %q }\n", pick(o.r, api.AlgorithmBinpack, api.AlgorithmSpread))
	s := apply(scheduling, "")
	if len(s.losses) != 1 || !strings.Contains(o.cube("settings show").out, o.store()) {
		o.fail("backups ended without consent: %s%s", s.out, s.err)
		return
	}
	if o.consents && apply(scheduling, "-accept-loss "+s.losses[0].Name+" ").refused() {
		o.fail("consent doesn't work for a store")
	}
	store := fmt.Sprintf("backup {\n to = %q\n every = %q\n keep = 3\n}\n", o.store(), pick(o.r, "12h", "24h"))
	if s := apply(store+scheduling, ""); s.refused() {
		o.fail("a harmless command was refused: %s", s.err)
	}
	if s := apply(strings.Replace(store, "keep = 3", "keep = 2", 1)+scheduling, ""); len(s.losses) != 1 {
		o.fail("backups are deleted without consent: %s%s", s.out, s.err)
	}
}

func (o *operator) snapshotFile() string { return filepath.Join(o.dir, "snapshot") }

func (o *operator) saveCluster() {
	o.enter("operator backup now")
	if !o.enter("operator backup save " + o.snapshotFile()).refused() {
		o.saved = o.factsNow()
	}
}

func (o *operator) removeNode(a *app) {
	m := o.machine(a)
	if !o.try("node remove %s %.8s", pick(o.r, "", "-force"), m.nodeID()).refused() && o.faults[m] == "" {
		o.faults[m] = removed
	}
}

// recoverNode sometimes loses the machine first, because the command refuses one that works.
func (o *operator) recoverNode(a *app) {
	m := o.machine(a)
	if len(o.faults) == 0 && o.r.IntN(3) > 0 {
		o.strike(m, poweredOff)
		o.pause(pick(o.r, 0, 60))
	}
	if s := o.try("node recover %s", m.Name); s.code == 2 {
		o.follow(s.suggestions())
	}
}

// machine picks a machine, most often one that has the app's data.
func (o *operator) machine(a *app) *Agent {
	random, anywhere := pick(o.r, o.Clients...), o.r.IntN(4) == 0
	datasets := o.find(func(t dataset) bool { return t.app == a.name })
	if anywhere || len(datasets) == 0 {
		return random
	}
	return o.named(pick(o.r, datasets...).machine)
}

func (o *operator) workingMachine() *Agent {
	working := slices.DeleteFunc(slices.Clone(o.Clients), func(m *Agent) bool { return o.faults[m] != "" })
	if len(working) == 0 {
		return o.Clients[0]
	}
	return pick(o.r, working...)
}

// named returns the machine that has a node's name or ID.
func (o *operator) named(node string) *Agent {
	for id, m := range o.machines {
		if m.Name == node || strings.HasPrefix(id, node) {
			return m
		}
	}
	return nil
}
