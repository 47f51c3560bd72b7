package floors

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// importTable lists each package, lowest layer first, along with the packages in this module that it may import. Tests
// may import anything.
const importTable = `
.                          command
api                        api/cron
api/cron
internal/lib/signal            api
internal/lib/wire
internal/lib/otlp
internal/lib/httpheader
api/wording                api
api/doctor                 api api/wording
fsm/rowtree
fsm/balance                api
fsm/deployment             api
fsm/launch                 api fsm/rowtree
fsm                        api fsm/balance fsm/deployment fsm/launch fsm/rowtree fsm/timeline internal/lib/wire
fsm/timeline               api
scheduler                  api scheduler/preempt
scheduler/preempt          api
scheduler/rollout          api
scheduler/schedtest        api
scheduler/whatif           api scheduler scheduler/preempt
jobspec/shell
jobspec                    api jobspec/shell
jobspec/convert            api jobspec jobspec/shell
api/attach                 api
api/logmerge               api internal/lib/signal
internal/lib/local
api/rest                   api api/attach api/logmerge internal/lib/identity internal/lib/local internal/lib/signal internal/lib/wire
internal/lib/ociarchive        api
internal/lib/ociarchive/archivetest api internal/lib/ociarchive
client/driver              api
client/driver/drivertest   api client/driver client/driver/cgroup internal/lib/signal
client/driver/transcript   api client/driver
client/driver/cgroup       client/driver
client/driver/docker       api client/driver client/driver/cgroup client/driver/transcript
                           internal/lib/atomicfile internal/lib/ociarchive
client/driver/raw_exec     api client/driver client/driver/cgroup client/driver/transcript internal/lib/signal
client/driver/fake         api client/driver client/driver/transcript internal/lib/signal
client/device              api
client/check               api
client/volume              api client/driver client/migrate internal/lib/atomicfile
client/migrate             api api/wording internal/lib/signal
internal/lib/atomicfile
client/memfile             api
client/logship             api client/driver/transcript internal/lib/atomicfile internal/lib/otlp internal/lib/signal
                           internal/lib/httpheader internal/lib/version
client/edge/table          api internal/lib/signal
client/edge/web            api api/rest client/edge/table
client/edge/dns            api client/edge/table client/edge/vip
client/edge/stream         api client/edge/table internal/lib/signal
client/edge/vip            internal/lib/atomicfile
client/edge                api client/driver client/edge/dns client/edge/stream client/edge/table client/edge/vip
                           client/edge/web internal/lib/atomicfile internal/lib/seal internal/lib/signal internal/lib/version
client                     api api/attach api/wording client/check client/device client/driver client/memfile
                           client/logship client/migrate internal/lib/atomicfile internal/lib/signal
internal/lib/session           api
internal/memnet
internal/lib/version
internal/lib/seal
agent/gossip               api internal/lib/seal internal/lib/signal
agent/server/raftnode      api fsm internal/lib/atomicfile internal/lib/signal
agent/server/routing       api fsm internal/lib/signal
agent/server/members       api internal/lib/signal
agent/server/sessions      api fsm internal/lib/signal
agent/server/loops         agent/server/members agent/server/raftnode agent/server/sessions api api/wording fsm
                           fsm/balance fsm/deployment fsm/launch fsm/timeline internal/lib/seal internal/lib/signal
                           scheduler scheduler/rollout api/cron
internal/lib/identity          api internal/lib/atomicfile internal/lib/seal internal/lib/signal
agent/server/imagestore    api internal/lib/ociarchive internal/lib/signal
agent/server/auditlog      api internal/lib/signal
agent/server/certificates  agent/server/loops api api/wording fsm internal/lib/seal internal/lib/signal internal/lib/version
                           internal/lib/httpheader
agent/server/certificates/certtest api
agent/server/backup/s3test agent/server/certificates/certtest
agent/server/backup        api fsm internal/lib/atomicfile internal/lib/seal internal/lib/signal
agent/server/notify        agent/server/loops api api/wording fsm internal/lib/httpheader internal/lib/otlp internal/lib/signal
agent/server               agent/server/auditlog agent/server/certificates agent/server/loops agent/server/members
                           agent/server/raftnode agent/server/routing agent/server/sessions api api/wording fsm
                           fsm/balance fsm/launch internal/lib/identity internal/lib/local internal/lib/seal internal/lib/session
                           internal/lib/signal jobspec scheduler scheduler/rollout scheduler/whatif
                           agent/server/backup api/doctor agent/server/notify
                           agent/server/imagestore internal/lib/ociarchive
agent/join                 api internal/lib/identity
website
agent/watch                api api/rest internal/lib/signal
agent                      agent/gossip agent/join agent/server agent/server/certificates agent/watch api api/rest
                           client client/device client/driver client/driver/docker client/driver/raw_exec client/edge
                           client/edge/vip client/volume internal/lib/atomicfile internal/lib/identity internal/lib/local
                           internal/lib/seal internal/lib/session internal/lib/signal internal/lib/version website client/logship
                           agent/server/backup agent/server/notify internal/lib/otlp
command                    agent api api/attach api/logmerge api/rest api/wording fsm internal/lib/identity
                           internal/lib/seal internal/lib/signal internal/lib/version jobspec
                           jobspec/convert website
                           internal/lib/ociarchive
internal/hello
internal/hello/helloimage
internal/hello/image       internal/hello/helloimage
internal/cubetest          agent api api/rest client client/driver client/driver/fake fsm internal/lib/identity
                           internal/lib/local internal/memnet
internal/lifecycle
internal/floors
internal/e2e
internal/smoke
internal/quickstart        internal/hello/helloimage
internal/engines
internal/bench/result
internal/bench/process
internal/bench/proxies     api client/edge client/edge/vip internal/bench/process internal/bench/result
                           internal/lib/signal
internal/bench/packing     api internal/bench/result scheduler scheduler/schedtest
internal/bench/failover    api internal/bench/cluster internal/bench/result
internal/bench/micro
internal/bench/ci          api internal/bench/cluster internal/bench/micro internal/bench/result
                           internal/bench/scale internal/bench/watch
internal/bench/watch       api internal/bench/cluster internal/bench/process internal/bench/result internal/lib/local
                           internal/lib/signal
internal/bench/cluster     agent api/rest internal/bench/process
internal/bench/load        api api/rest
internal/bench/scale       agent/server/sessions api api/rest internal/bench/cluster internal/bench/fleet
                           internal/bench/load internal/bench/process internal/bench/result internal/lib/identity
internal/bench/fleet       agent agent/join api api/rest client client/driver client/driver/fake
                           internal/bench/process internal/lib/identity internal/lib/signal internal/lib/version
internal/bench             agent api api/rest client/driver client/driver/fake internal/bench/ci
                           internal/bench/cluster internal/bench/failover internal/bench/fleet internal/bench/micro
                           internal/bench/packing internal/bench/process internal/bench/proxies
                           internal/bench/result internal/bench/scale internal/bench/watch internal/hello/helloimage
internal/netnstest
internal/release           internal/lib/version
`

// TestImports checks that packages only import packages below them in importTable.
func TestImports(t *testing.T) {
	allowed := map[string][]string{}
	pkg := ""
	for line := range strings.Lines(strings.TrimSpace(importTable)) {
		words := strings.Fields(line)
		if !strings.HasPrefix(line, " ") {
			pkg, words = words[0], words[1:]
		}
		allowed[pkg] = append(allowed[pkg], words...)
	}
	used := map[string][]string{}
	for _, s := range tree(t) {
		if _, ok := allowed[s.pkg]; !ok {
			t.Errorf("%s: add package %s to importTable in floors_test.go", s.path, s.pkg)
			allowed[s.pkg] = nil
		}
		used[s.pkg] = append(used[s.pkg], "")
		for _, path := range s.imports {
			imported, ok := strings.CutPrefix(path, "cube/")
			if !ok || s.test {
				continue
			}
			used[s.pkg] = append(used[s.pkg], imported)
			if !slices.Contains(allowed[s.pkg], imported) {
				t.Errorf("%s: %s may not import %s. If %[3]s is the lower layer, add it to importTable in "+
					"floors_test.go",
					s.path, s.pkg, imported)
			}
		}
	}
	for pkg, imports := range allowed {
		if used[pkg] == nil {
			t.Errorf("package %s no longer exists: delete it from importTable in floors_test.go", pkg)
			continue
		}
		for _, imported := range imports {
			if !slices.Contains(used[pkg], imported) {
				t.Errorf("%s no longer imports %s: delete that from importTable in floors_test.go", pkg, imported)
			}
		}
	}
}

// TestDependencies checks that some external dependencies are only used in the package that wraps them.
func TestDependencies(t *testing.T) {
	for _, d := range []struct{ path, packages, reason string }{
		{"github.com/hashicorp/raft", "agent/server agent/server/loops agent/server/members agent/server/raftnode",
			"only servers vote"},
		{"github.com/hashicorp/memberlist", "agent agent/gossip internal/cubetest internal/memnet",
			"package gossip hides how members find each other"},
		{"github.com/docker/docker/", "client/driver/docker", "only the docker driver knows Docker"},
		{"github.com/compose-spec/", "", "it slows down every start, so only tests use it"},
		{"github.com/minio/", "agent/server/backup", "backup.Store hides where backups are kept"},
		{"github.com/prometheus/", "agent", "other packages return plain numbers, and the agent names them"},
	} {
		for _, s := range tree(t) {
			if s.test || slices.Contains(strings.Fields(d.packages), s.pkg) {
				continue
			}
			for _, path := range s.imports {
				if path == d.path || strings.HasSuffix(d.path, "/") && strings.HasPrefix(path, d.path) {
					t.Errorf("%s imports %s: %s", s.path, path, d.reason)
				}
			}
		}
	}
}

// TestPurePackages checks that the results of pure packages depend only on their arguments. This makes simulation,
// replay and property tests possible.
func TestPurePackages(t *testing.T) {
	banned := []string{"crypto/rand", "log", "math/rand", "math/rand/v2", "net", "net/http", "os", "os/exec"}
	clock := []string{"Now", "Since", "Until", "After", "AfterFunc", "NewTimer", "NewTicker", "Tick", "Sleep"}
	for _, s := range tree(t) {
		if s.test || !pure(s.pkg) {
			continue
		}
		for _, path := range s.imports {
			if slices.Contains(banned, path) {
				t.Errorf("%s imports %s, but %s is a pure package: pass in what it needs as an argument", s.path, path,
					s.pkg)
			}
		}
		for _, call := range selectors(s, "time") {
			if slices.Contains(clock, call.Sel.Name) {
				t.Errorf("%s:%d: time.%s in a pure package: pass in the time as an argument", s.path,
					s.line(call), call.Sel.Name)
			}
		}
	}
}

func pure(pkg string) bool {
	top, _, _ := strings.Cut(pkg, "/")
	return slices.Contains([]string{"api", "fsm", "scheduler", "jobspec"}, top) &&
		pkg != "api/rest" && pkg != "api/attach" && pkg != "api/logmerge"
}

// TestSleeps finds tests that sleep in real time. Such tests are slow, and they fail on slow machines.
func TestSleeps(t *testing.T) {
	for _, s := range tree(t) {
		if !s.test || slices.Contains(s.imports, "testing/synctest") ||
			slices.Contains(s.imports, "cube/internal/memnet") {
			continue // time is virtual there
		}
		for _, call := range selectors(s, "time") {
			if call.Sel.Name == "Sleep" {
				t.Errorf("%s:%d: time.Sleep in a test: wait for the event itself", s.path, s.line(call))
			}
		}
	}
}

// TestSkips finds tests that can skip themselves, because a skipped test looks as if it had passed.
func TestSkips(t *testing.T) {
	for _, s := range tree(t) {
		for _, call := range slices.Concat(selectors(s, "t"), selectors(s, "b"), selectors(s, "tb")) {
			if slices.Contains([]string{"Skip", "Skipf", "SkipNow"}, call.Sel.Name) {
				t.Errorf("%s:%d: a test may not skip itself: give its file a build tag (see .github/CONTRIBUTING.md)",
					s.path, s.line(call))
			}
		}
	}
}

// TestNoInit finds init functions, because nothing may run before main.
func TestNoInit(t *testing.T) {
	for _, s := range tree(t) {
		for _, d := range s.file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.Name == "init" {
				t.Errorf("%s:%d: init function: call it from main", s.path, s.line(f))
			}
		}
	}
}

// selectors returns all uses of pkg.Name in a file.
func selectors(s source, pkg string) (found []*ast.SelectorExpr) {
	ast.Inspect(s.file, func(n ast.Node) bool {
		if sel, ok := n.(*ast.SelectorExpr); ok {
			if x, ok := sel.X.(*ast.Ident); ok && x.Name == pkg {
				found = append(found, sel)
			}
		}
		return true
	})
	return found
}
