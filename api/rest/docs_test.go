package rest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cube/internal/test/tier"
)

// TestGuide builds the guide's program as a module of its own, and runs it.
func TestGuide(t *testing.T) {
	t.Parallel()
	tier.DependsOn(t, "cube") // the agent of TestMain
	root := must(filepath.Abs("../.."))
	read := func(name string) string { return string(must(os.ReadFile(filepath.Join(root, name)))) }
	_, page, _ := strings.Cut(read("website/docs/reference/api.md"), "## Go client")
	blocks := regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(page, 2)
	_, requirements, _ := strings.Cut(read("go.mod"), "\nrequire")
	dir := t.TempDir()
	for name, text := range map[string]string{
		// Cube's requirements stand in for 'go mod tidy', which needs the network.
		"go.mod": strings.Replace(blocks[0][1], "../cube", `"`+root+`"`, 1) + "require" + requirements,
		"go.sum": read("go.sum"),
		// The agent has no Docker.
		"main.go": strings.Replace(blocks[1][1], `Image: "nginx:1.28"`,
			`Driver: "raw_exec", Command: "/bin/sleep", Args: []string{"600"}`, 1),
		"deploy.token": os.Getenv("CUBE_TOKEN") + "\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := goBuild(dir); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	deploy := exec.Command("./deploy")
	deploy.Dir = dir
	deploy.Env = []string{"CUBE_ADDR=" + os.Getenv("CUBE_ADDR"), "CUBE_TOKEN_FILE=deploy.token", "CUBE_NAMESPACE=shop"}
	if out, err := deploy.CombinedOutput(); string(out) != "shop:web is ready\n" {
		t.Fatalf("%v\n%s", err, out)
	}
	if r := status(t, must(FromEnvironment()), "shop:web").Readiness; r.Ready != 1 {
		t.Errorf("the program has ended, but %s", r.Summary)
	}
}

func TestMethodsAreDocumented(t *testing.T) {
	for _, name := range must(filepath.Glob("*.go")) {
		for _, d := range must(parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)).Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || f.Recv == nil || !f.Name.IsExported() || types.ExprString(f.Recv.List[0].Type) != "*Client" {
				continue
			}
			if text := f.Doc.Text(); text == "" || strings.Contains(text, " implements api.") {
				t.Errorf("%s: say what %s does, because 'go doc' doesn't follow interfaces", name, f.Name)
			}
		}
	}
}
