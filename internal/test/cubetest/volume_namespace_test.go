package cubetest

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
)

// TestAttackVolumeOfOtherNamespace tries to reach a volume's data directly, after a move and after the volume has been
// deleted. It also tries to take the names of another namespace.
func TestAttackVolumeOfOtherNamespace(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, time.Minute)
		client, ctx, w := c.Leader().API(), t.Context(), api.WriteMeta{}
		expect := func(err error, want string) {
			t.Helper()
			if !strings.Contains(fmt.Sprint(err), cmp.Or(want, "<nil>")) {
				t.Fatalf("got %v, want %q", err, want)
			}
		}
		create := func(namespace, node string) *api.VolumeView {
			t.Helper()
			v, err := client.CreateVolume(ctx, api.VolumeOrder{Name: "db", Node: node, Namespace: namespace}, w)
			expect(err, "")
			return v
		}
		submit := func(namespace, want string) {
			t.Helper()
			_, err := client.RegisterJobs(ctx, api.Submission{Namespace: namespace, FileName: "db.hcl",
				Source: "task \"db\" {\ndriver = \"fake\"\ncount = 0\nvolume \"db\" { destination = \"/db\" }\n}"}, w)
			expect(err, want)
		}

		expect(os.WriteFile(filepath.Join(create("shop", "n1").Path, "orders"), nil, 0o600), "")
		// Other namespaces get a volume of their own.
		ownVolume := func(job, want string) {
			t.Helper()
			submit(api.NamespaceOf(job), "")
			status, _, err := client.Job(ctx, job, api.Query{})
			expect(err, "")
			if got := status.Job.Tasks[0].Volumes[0].Source; got != want {
				t.Fatalf("%s uses volume %s, want %s", job, got, want)
			}
		}
		ownVolume("blog:db", "db_db_blog")

		_, err := client.MoveVolume(ctx, "db__shop", api.VolumeMoveRequest{To: "n2"}, w)
		expect(err, "")
		c.Eventually("the move is complete", 5*time.Minute, func(ctx context.Context) error {
			moves, _, err := client.ListVolumeMoves(ctx, api.Query{})
			if err == nil && moves[0].Stage != api.MoveComplete {
				err = fmt.Errorf("%+v", moves[0])
			}
			return err
		})
		for prefix, want := range map[string]int{"d": 1, "web": 0} {
			if moves, _, err := client.ListVolumeMoves(ctx, api.Query{Prefix: prefix}); len(moves) != want {
				t.Errorf("prefix %q: got %d moves (%v), want %d", prefix, len(moves), err, want)
			}
		}
		ownVolume("db", "db_db")
		ownVolume("shop:db", "db__shop")
		create("blog", "n2")
		for _, name := range []string{"data__shop", "data_db_shop", "data_agent_default_node"} {
			_, err = client.CreateVolume(ctx, api.VolumeOrder{Name: name, Node: "n1", Namespace: "blog"}, w)
			expect(err, "is for a volume of namespace")
		}

		w.Consent.Loss = []string{"shop:db__shop"}
		_, err = client.DeleteVolume(ctx, "db__shop", api.VolumeRemoval{}, w)
		expect(err, "")
		_, err = os.Stat(filepath.Join(create("", "n2").Path, "orders"))
		expect(err, "no such file")
		_, err = client.RecoverVolume(ctx, "db__blog", api.VolumeRecovery{}, w)
		expect(err, "no unused or deleted copy")
	})
}
