package clustertest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cube/agent/server/core/keyring"
	"cube/api"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// A server only knows the files that come with a task file, and only keeps their values encrypted.
func TestSubmittedFiles(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1", cubetest.Dev))
		path := filepath.Join(t.TempDir(), ".env")
		if err := os.WriteFile(path, []byte("KEY=the server's own"), 0o600); err != nil {
			t.Fatal(err)
		}
		sub := api.Submission{Source: fmt.Sprintf("task \"web\" {\nimage = \"web\"\nenv_file = %q\n}", path)}
		_, err := m.Jobs.RegisterJobs(cubetest.AsOwner(), sub, api.WriteMeta{})
		cubetest.WantCode(t, err, api.CodeInvalid)
		if !strings.Contains(err.Error(), "has no values from it yet") {
			t.Errorf("without the file: %v", err)
		}

		for _, value := range []string{"hunter-1", "hunter-2"} {
			sub.Files = map[string]string{path: "KEY=" + value}
			if _, err := m.Jobs.RegisterJobs(cubetest.AsOwner(), sub, api.WriteMeta{}); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := m.Jobs.RevertJob(cubetest.AsOwner(), "web", api.RevertRequest{To: "1"},
			api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		j := m.Snapshot().Job("web")
		if stored, _ := json.Marshal(j); j.Version != 3 || strings.Contains(string(stored), "hunter-") {
			t.Errorf("the state holds %s", stored)
		}
		key, err := m.Keyring.ClusterKey()
		if err != nil {
			t.Fatal(err)
		}
		if task, err := keyring.OpenTask(key, j, j.Tasks[0]); err != nil || task.Env["KEY"] != "hunter-1" {
			t.Errorf("after the revert, the environment is %v (%v)", task.Env, err)
		}
	})
}
