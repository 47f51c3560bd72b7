//go:build integration

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/waittest"
)

// TestAttackBeyondRole has a developer use a token to try to exceed their role, and then tampers with the audit log.
func TestAttackBeyondRole(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.135.1")
	server := f.servers[0]
	token, err := f.up().CreateToken(t.Context(),
		api.TokenRequest{Name: "eve", Role: api.RoleDeveloper, Namespace: "shop"}, api.WriteMeta{})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	asEve := func(args string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, binary, strings.Fields(args)...)
		cmd.Env = append(os.Environ(), "CUBE_ADDR="+token.Address, "CUBE_TOKEN="+token.Secret)
		return cmd
	}
	eve := func(code int, want, args string) string {
		t.Helper()
		cmd := asEve(args)
		out, _ := cmd.CombinedOutput() // the exit code is checked instead
		if cmd.ProcessState.ExitCode() != code || !bytes.Contains(out, []byte(want)) {
			t.Fatalf("cube %s: %v, want exit code %d and %q:\n%s", args, cmd.ProcessState, code, want, out)
		}
		return string(out)
	}
	web := write(t, "web.hcl", "task \"web\" {\n  image = \"cube/hello:1\"\n}\n")
	raw := write(t, "raw.hcl", "task \"raw\" {\n  driver  = \"raw_exec\"\n  command = \"/bin/true\"\n}\n")
	f.does("task", "run", "-detach", "-namespace", "blog", web)
	eve(1, "'cube image push -namespace shop cube/hello:1'", "task run -namespace shop "+web)
	eve(0, "cube.internal/cube/hello:1", "image push -namespace shop cube/hello:1")
	eve(0, "shop:web", "task run -namespace shop "+taskFile(t, "web", "cube.internal/cube/hello:1"))
	for _, args := range []string{"task status", "node status n1", "events", "deployment list"} {
		if out := eve(0, "shop:web", args); strings.Contains(out, "blog") {
			t.Errorf("cube %s shows another namespace:\n%s", args, out)
		}
	}
	eve(1, "'cube access grant token:eve viewer -namespace blog'", "task logs blog:web")
	eve(1, "'cube access grant token:eve operator -namespace shop'", "task run -namespace shop "+raw)
	eve(1, "'cube access grant token:eve admin'", "access grant token:eve admin")
	eve(2, "no: ", "access why token:eve exec blog:web")
	eve(0, "out 1", "task exec shop:web -- /hello -listen none -lines 1 -exit-after 0s")

	output, logs := &lockedBuffer{}, asEve("task logs -f shop:web")
	logs.Stdout, logs.Stderr = output, output
	if err := logs.Start(); err != nil {
		t.Fatal(err)
	}
	waittest.Eventually(f.t, "logs arrive", generous, func() error {
		if !strings.Contains(output.String(), "listening") {
			return fmt.Errorf("got %q", output)
		}
		return nil
	})
	f.does("access", "revoke", "token:eve")
	if err := logs.Wait(); logs.ProcessState.ExitCode() != 1 || !strings.Contains(output.String(), "has no role") {
		t.Errorf("following logs after the revocation: %v\n%s", err, output)
	}
	if strings.Contains(output.String(), "unreachable") {
		t.Errorf("the revocation was reported as an outage:\n%s", output)
	}
	f.does("token", "revoke", "eve")
	eve(1, "", "task status")

	f.says(0, "program=/hello", "audit", "-who", "token:eve", "-action", "instance.exec", "-since", "1h")
	f.says(0, "authenticate", "audit", "-result", "denied")
	if out := f.says(0, "raw_exec", "audit", "-json"); strings.Contains(out, token.Secret) {
		t.Error("the audit log contains the token")
	}
	server.end(t, syscall.SIGKILL)
	server.start(t)
	f.comesToSay(generous, "n1: intact", "audit", "verify")

	path := filepath.Join(server.dir, "server", "audit", "audit-000000000001.jsonl")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, bytes.Replace(text, []byte("/hello"), []byte("/other"), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	before, _, _ := bytes.Cut(text, []byte("/hello"))
	f.says(2, fmt.Sprintf("n1: damaged: %s: entry %d was modified", filepath.Base(path),
		bytes.Count(before, []byte("\n"))+1), "audit", "verify")
}
