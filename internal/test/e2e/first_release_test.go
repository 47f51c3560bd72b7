//go:build integration

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/klauspost/compress/zstd"

	"cube/fsm"
	"cube/internal/test/waittest"
)

// firstRelease is a machine with the disk in testdata/21961ab5. Its README says what is on it.
type firstRelease struct {
	*fleet
	host *machine
	disk string // mounted at /mnt on the host
}

// TestFirstReleaseOpens starts this build on what commit 21961ab5 has left behind, and compares the contents.
func TestFirstReleaseOpens(t *testing.T) {
	t.Parallel()
	f := bootFirstRelease(t)
	backups := digests(t, f.path("store"))

	f.readStore("-settings /mnt/project/cluster.hcl -recovery-key /mnt/seen/recovery.key")
	f.startAgent("/mnt/data", "-client", "-edge")
	f.hasEverything()

	t.Log("The server switches to this build's FSM version, and starts again from the snapshot that it then takes")
	waittest.Eventually(t, "there is a snapshot", generous, func() error {
		_, err := f.host.try(`head -qc 10 /mnt/data/server/snapshots/*[0-9]/state.bin | od -An -j8 -tu2 | grep -w %d`,
			fsm.LatestVersion)
		return err
	})
	f.servers[0].end(t, syscall.SIGKILL)
	f.servers[0].start(t)
	f.hasEverything()
	f.prints("hello from a pushed image", `cube logs "$(cube task dispatch report | grep -o 'report-[0-9a-f]*' | tail -n 1)" | cut -d'|' -f2`)

	t.Log("Volumes go back to what the old build has backed up")
	f.runs(`cube volume restore -accept-loss orders_shop -at "$(cat /mnt/seen/moment)" orders`)
	f.prints("100|5050", countOrders)
	f.runs("cube volume restore -accept-loss uploads_shop uploads eb84e785")
	f.prints("early.txt seeded.txt", "cube exec shop/web -- ls /uploads | xargs")

	t.Log("New servers restore the cluster's backup, and the snapshot that was saved by hand")
	for i, backup := range []string{"-settings /mnt/project/cluster.hcl cube-20270108-180821-b45900c3-0",
		"/mnt/seen/cube.snap"} {
		f.servers[0].end(t, syscall.SIGKILL)
		f.startAgent(fmt.Sprint("/mnt/new", i))
		f.runs("cube operator backup restore -hold -recovery-key /mnt/seen/recovery.key " + backup)
		f.hasWhatWasSeen("task history shop", "task history report", "certificate list", "image list", "settings show")
		f.prints(`grüße, "world"`, "cube secret get greeting")
	}
	if got := digests(t, f.path("new0/server/images")); !maps.Equal(got, digests(t, f.path("data/server/images"))) {
		t.Errorf("the restored layers are %v", got)
	}

	for file, now := range digests(t, f.path("store")) {
		if before, old := backups[file]; old && before != now {
			t.Errorf("%s was rewritten", file)
		}
	}
}

const countOrders = "cube exec shop/db -- psql -Atc 'SELECT count(*), sum(n) FROM orders'"

func bootFirstRelease(t *testing.T) *firstRelease {
	m := newRouter(t).attach(t, "m1", 1).withDocker(t)
	f := &firstRelease{fleet: &fleet{t: t}, host: m, disk: t.TempDir()}
	compressed, err := os.ReadFile("testdata/21961ab5/machine.tar.zst")
	if err != nil {
		t.Fatal(err)
	}
	archive, err := zstd.DecodeTo(nil, compressed)
	if err != nil {
		t.Fatal(err)
	}
	unpack := exec.Command("tar", "-x", "--numeric-owner", "--xattrs", "-C", f.disk)
	unpack.Stdin = bytes.NewReader(archive)
	if out, err := unpack.CombinedOutput(); err != nil {
		t.Fatalf("unpack the disk: %v: %s", err, out)
	}
	m.loadImage(t, "cube/postgres:1", "cube/postgres:1")
	m.sh(t, "mount --bind %s /mnt; cd %s; %s", f.disk, t.TempDir(), importBusybox)
	return f
}

func (f *firstRelease) path(name string) string { return filepath.Join(f.disk, name) }

func (f *firstRelease) startAgent(dir string, flags ...string) {
	p := &process{name: "m1", host: f.host, dir: dir, log: &lockedBuffer{}, args: append(flags, "-server")}
	f.servers = []*process{p}
	p.start(f.t)
	f.t.Cleanup(func() {
		if f.t.Failed() {
			f.t.Logf("end of the log of the agent in %s:\n%s", dir, tail(p.log.String(), 60))
		}
	})
	f.leader()
}

func (f *firstRelease) try(script string) (string, error) {
	return f.host.try("PATH=%s:$PATH; %s", filepath.Dir(binary), script)
}

func (f *firstRelease) runs(script string) {
	f.t.Helper()
	if _, err := f.try(script); err != nil {
		f.t.Fatal(err)
	}
}

// prints waits until a script on the machine succeeds with this output.
func (f *firstRelease) prints(want, script string) {
	f.t.Helper()
	waittest.Eventually(f.t, script+" prints "+want, generous, func() error {
		got, err := f.try(script)
		if err == nil && got != want {
			return fmt.Errorf("got %q", got)
		}
		return err
	})
}

// readStore reads each kind of a volume's backup.
func (f *firstRelease) readStore(flags string) {
	f.t.Helper()
	get := "cube volume backup get " + flags
	f.prints("an early upload", get+" uploads eb84e785 early.txt")
	f.prints("a dump\na note", get+" office:notes 2a1548db")
	f.prints("a note", get+" office:notes e611c2c3 a.txt")
	f.prints("15", get+" orders 903e2989 >/run/db.tar; tar -xOf /run/db.tar --wildcards '*docker/PG_VERSION'")
}

func (f *firstRelease) hasEverything() {
	f.t.Helper()
	f.prints("200|20100", countOrders)
	f.prints("grüße, \"world\"\nfrom the seed\nan early upload\na late upload",
		"curl -fsS --cacert /mnt/seen/shop.pem --resolve shop.test:443:10.77.0.1 "+
			"'https://shop.test/{greeting,uploads/seeded.txt,uploads/early.txt,uploads/late.txt}'")
	f.prints("in no backup", "cube secret get late")
	f.prints("pony", "CUBE_ADDR=10.77.0.1:5556 CUBE_TOKEN_FILE=/mnt/seen/deploy.token "+
		"cube exec shop/db -- printenv POSTGRES_PASSWORD")
	f.hasWhatWasSeen("task history shop", "task history office:notes", "task history report", "secret list",
		"token list", "access list", "route", "certificate list", "volume list", "volume backup list",
		"operator backup list", "image list", "namespace list", "settings show", "audit")
	f.readStore("")
}

// hasWhatWasSeen checks that each command still prints all that the old build has printed.
func (f *firstRelease) hasWhatWasSeen(commands ...string) {
	f.t.Helper()
	for _, command := range commands {
		var seen any
		text, err := os.ReadFile(f.path("seen/" + strings.ReplaceAll(command, " ", "_") + ".json"))
		if err != nil || json.Unmarshal(text, &seen) != nil {
			f.t.Fatalf("%s: %v: %s", command, err, text)
		}
		waittest.Eventually(f.t, command+" has everything", generous, func() error {
			var now any
			out, err := f.try("cube " + command + " -json")
			if err != nil {
				return err
			}
			if err := json.Unmarshal([]byte(out), &now); err != nil {
				return err
			}
			return coversJSON(now, seen)
		})
	}
}

// passing are the fields that describe the moment at which a command ran.
var passing = []string{"Claims", "Hold", "Jobs", "LastGood", "Launched", "LogUntil", "Size", "StoredBytes"}

// coversJSON returns an error unless now has all fields and rows of seen, with the same values.
func coversJSON(now, seen any) error {
	switch seen := seen.(type) {
	case map[string]any:
		fields, _ := now.(map[string]any)
		for key, value := range seen {
			if err := coversJSON(fields[key], value); err != nil && !slices.Contains(passing, key) {
				return fmt.Errorf("%s: %w", key, err)
			}
		}
	case []any:
		rows, _ := now.([]any)
		for _, row := range seen {
			found := slices.ContainsFunc(rows, func(other any) bool { return coversJSON(other, row) == nil })
			if !found && !expires(row) {
				return fmt.Errorf("%v is not among %v", row, rows)
			}
		}
	default:
		if now != seen {
			return fmt.Errorf("got %v, want %v", now, seen)
		}
	}
	return nil
}

// expires reports whether a row is a login or a copy in the trash, which only last for days.
func expires(row any) bool {
	fields, _ := row.(map[string]any)
	return fields["Kind"] == "login" || fields["State"] == "trashed"
}
