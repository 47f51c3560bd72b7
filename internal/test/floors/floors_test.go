package floors

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// layers lists the directories of the product, and the other directories that their packages may import. Within one
// directory, the compiler's ban on cycles is enough. Tests and tools may import anything.
var layers = map[string]string{
	"internal/model":      "api",
	"internal/lib":        "api internal/model",
	"internal/protocol":   ground,
	"api":                 ground,
	"jobspec":             "api",
	"scheduler":           "api internal/model",
	"fsm":                 ground,
	"website":             "",
	"website/examples":    "api",
	"client":              ground,
	"client/driver":       ground,
	"client/network/edge": ground + " client/driver",
	"agent/server":        ground + " jobspec scheduler fsm",
	"agent":               ground + " fsm website client",
	"command":             ground + " jobspec fsm website agent",
	".":                   "command",
}

// ground is what nearly every layer builds on.
const ground = "api internal/model internal/lib internal/protocol"

func within(pkg, dir string) bool { return strings.HasPrefix(pkg+"/", dir+"/") }

// TestImports checks the layers, and that pure packages only import pure ones.
func TestImports(t *testing.T) {
	for _, s := range tree(t) {
		layer := ""
		for dir := range layers {
			if within(s.pkg, dir) && len(dir) > len(layer) {
				layer = dir
			}
		}
		if s.test || within(s.pkg, "internal/test") || within(s.pkg, "internal/tools") {
			continue
		}
		allowed := append(strings.Fields(layers[layer]), layer)
		for _, path := range s.imports {
			imported, own := strings.CutPrefix(path, "cube/")
			if !own {
				continue
			}
			switch {
			case !slices.ContainsFunc(allowed, func(dir string) bool { return within(imported, dir) }):
				t.Errorf("%s may not import %s, only packages in %v", s.path, imported, allowed)
			case pure(s.pkg) && !pure(imported):
				t.Errorf("%s is in a pure package, but imports %s, which isn't pure", s.path, imported)
			}
		}
	}
}

// groups lists the folders of the server and of the client. The packages of each may import those of the folders before
// it.
var groups = map[string][]string{
	"agent/server/": {"core", "images", "machines", "network", "security", "storage", "workloads", "operations"},
	"client/":       {"driver", "core", "images", "network", "security", "storage", "workloads", "operations"},
}

// TestGroups checks that each package of the server and the client is in a group, and that imports go in one direction.
func TestGroups(t *testing.T) {
	for parent, order := range groups {
		groupOf := func(pkg string) (group string, ok bool) {
			below, ok := strings.CutPrefix(pkg, parent)
			group, _, _ = strings.Cut(below, "/")
			return group, ok
		}
		for _, s := range tree(t) {
			group, ok := groupOf(s.pkg)
			if !ok || s.test || group == "clustertest" {
				continue
			}
			rank := slices.Index(order, group)
			if rank < 0 {
				t.Errorf("%s: move this package into one of the groups %v", s.path, order)
				continue
			}
			for _, path := range s.imports {
				imported, ok := groupOf(strings.TrimPrefix(path, "cube/"))
				if ok && slices.Index(order, imported) > rank {
					t.Errorf("%s may not import %s, only the groups %v", s.path, path, order[:rank+1])
				}
			}
		}
	}
}

// TestClusterTestsStandApart keeps 'make test' quick. If a part of the agent had both internal tests and tests that
// import cubetest, Go would compile everything between the two again, which takes up to a minute for each part.
func TestClusterTestsStandApart(t *testing.T) {
	internal := map[string]bool{}
	for _, s := range tree(t) {
		internal[s.pkg] = internal[s.pkg] || (s.test && !strings.HasSuffix(s.file.Name.Name, "_test"))
	}
	for _, s := range tree(t) {
		external := strings.HasSuffix(s.file.Name.Name, "_test")
		if external && internal[s.pkg] && slices.Contains(s.imports, "cube/internal/test/cubetest") {
			t.Errorf("%s: move this file to agent/server/clustertest", s.path)
		}
	}
}

// TestDependencies checks that some external dependencies are only used in the package that wraps them.
func TestDependencies(t *testing.T) {
	for _, d := range []struct{ path, packages, reason string }{
		{"github.com/hashicorp/raft", "agent/server/...", "only servers vote"},
		{"github.com/hashicorp/memberlist", "agent/config agent/gossip internal/test/cubetest internal/test/memnet",
			"package gossip hides how members find each other"},
		{"github.com/docker/docker/", "client/driver/docker", "only the docker driver knows Docker"},
		{"github.com/compose-spec/", "command/compose jobspec/convert", "nothing behind the CLI knows about Compose"},
		{"golang.zx2c4.com/", "client/network/tunnel", "only package tunnel knows WireGuard"},
		{"github.com/jackc/", "agent/server/storage/walarchive", "only package walarchive talks to PostgreSQL"},
		{"github.com/minio/", "agent/server/storage/backup", "backup.Store hides where backups are kept"},
		{"github.com/prometheus/client_", "agent/metrics", "others return plain numbers, and this one names them"},
		{"github.com/prometheus/common", "agent/metrics", "others return plain numbers, and this one names them"},
	} {
		for _, s := range tree(t) {
			dir, below := strings.CutSuffix(d.packages, "/...")
			if s.test || (below && within(s.pkg, dir)) || slices.Contains(strings.Fields(d.packages), s.pkg) {
				continue
			}
			for _, path := range s.imports {
				if path == d.path || (strings.HasSuffix(d.path, "/") && strings.HasPrefix(path, d.path)) {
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
		// The client's state machine follows the same rules, but needs the types of client/driver, which isn't pure.
		if s.test || (!pure(s.pkg) && s.pkg != "client/core/instance") {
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
	return pkg == "internal/protocol/wire" || pkg == "internal/model" || pkg == "internal/lib/stored" ||
		(slices.Contains([]string{"api", "fsm", "scheduler", "jobspec"}, top) &&
			pkg != "api/rest" && pkg != "api/attach" && pkg != "api/logmerge")
}

// TestOnlyTheRunnerSteps finds changes to an allocation that would be neither saved nor reported.
func TestOnlyTheRunnerSteps(t *testing.T) {
	for _, s := range tree(t) {
		for _, call := range selectors(s, "instance") {
			if call.Sel.Name == "Step" && !s.test && s.pkg != "client/core/runner" {
				t.Errorf("%s:%d: pass the event to the runner, which also saves and reports", s.path, s.line(call))
			}
		}
	}
}

// TestProjectFiles keeps the command line from opening a project's files without the checks of package project.
func TestProjectFiles(t *testing.T) {
	opens := regexp.MustCompile(`^(os\.(Open.*|ReadFile|WriteFile|Create|DirFS|CopyFS|Link)|filepath\.Walk.*|` +
		`ociarchive\.(PackArtifact|WriteFile)|filecopy\.OpenLocal|outbound\.Read.*|OpenFile|readKeyFile)$`)
	// These only open the system's files, the user's settings, and paths from the command line.
	exempt := strings.Fields(`agent_reload.go certificate_set.go operator_backup_restore.go settings_file.go
		task_cp.go task_dispatch.go cli/credential_precedence.go cli/file_io.go cli/login_file.go cli/open_browser.go
		cli/recovery_key_flag.go submit/import_source.go install/package.go install/probe.go`)
	for _, s := range tree(t) {
		if s.test || !within(s.pkg, "command") || s.pkg == "command/project" ||
			slices.Contains(exempt, strings.TrimPrefix(s.path, "command/")) {
			continue
		}
		for n := range ast.Preorder(s.file) {
			switch n.(type) {
			case *ast.Ident, *ast.SelectorExpr:
				if name := types.ExprString(n.(ast.Expr)); opens.MatchString(name) {
					t.Errorf("%s:%d: %s could reach the user's credentials: use a project.Root", s.path, s.line(n),
						name)
				}
			}
		}
	}
}

// TestOneParserForDurations finds input that would refuse days.
func TestOneParserForDurations(t *testing.T) {
	for _, s := range tree(t) {
		if s.test || s.pkg == "api/brief" || within(s.pkg, "internal/test") || within(s.pkg, "internal/tools") {
			continue
		}
		for n := range ast.Preorder(s.file) {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				continue
			}
			name := types.ExprString(call.Fun)
			returnsFlag := strings.HasSuffix(name, ".Duration") && len(call.Args) == 3
			setsFlag := strings.HasSuffix(name, ".DurationVar") && name != "cli.DurationVar"
			if name == "time.ParseDuration" || returnsFlag || setsFlag {
				t.Errorf("%s:%d: %s refuses days: use brief.ParseDuration or cli.DurationVar", s.path, s.line(n), name)
			}
		}
	}
}

// TestSleeps finds tests that sleep in real time. Such tests are slow, and they fail on slow machines. A test
// that plays a slow peer against the kernel's own timers has to let time pass, and uses time.After for that.
func TestSleeps(t *testing.T) {
	for _, s := range tree(t) {
		if !s.test || slices.Contains(s.imports, "testing/synctest") ||
			slices.Contains(s.imports, "cube/internal/test/memnet") {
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
		if s.pkg == "internal/test/tier" {
			continue
		}
		for _, call := range slices.Concat(selectors(s, "t"), selectors(s, "b"), selectors(s, "tb")) {
			if slices.Contains([]string{"Skip", "Skipf", "SkipNow"}, call.Sel.Name) {
				t.Errorf("%s:%d: a test may not skip itself: call tier.Slow, or give its file a build tag (see .github/CONTRIBUTING.md)",
					s.path, s.line(call))
			}
		}
	}
}

// TestTiersAreDeclared finds tests that would be left out of 'make test', but that .ci/find-tests couldn't find.
func TestTiersAreDeclared(t *testing.T) {
	for _, s := range tree(t) {
		for _, call := range selectors(s, "tier") {
			inTest := slices.ContainsFunc(s.file.Decls, func(d ast.Decl) bool {
				f, ok := d.(*ast.FuncDecl)
				return ok && strings.HasPrefix(f.Name.Name, "Test") && f.Pos() < call.Pos() && call.Pos() < f.End()
			})
			if name := call.Sel.Name; !inTest && (name == "Slow" || name == "Search") {
				t.Errorf("%s:%d: call tier.%s in the test function itself", s.path, s.line(call), name)
			}
		}
		for _, call := range selectors(s, "testing") {
			if s.test && call.Sel.Name == "Short" {
				t.Errorf("%s:%d: use package tier instead of testing.Short", s.path, s.line(call))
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
