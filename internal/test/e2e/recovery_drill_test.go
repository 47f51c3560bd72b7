//go:build integration && long

package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cube/internal/test/waittest"
)

// TestRecoveryDrill follows volume-backups.md with the Django example, while its database is under write load. It
// destroys every machine where the page says so. Like TestExamples, it needs the whole machine.
func TestRecoveryDrill(t *testing.T) {
	page, err := os.ReadFile("../../../website/docs/guides/volume-backups.md")
	if err != nil {
		t.Fatal(err)
	}
	before, after, found := strings.Cut(string(page), "## Recover from losing every machine")
	if !found {
		t.Fatal("the page has no drill")
	}
	d := &drill{t: t, router: newRouter(t), store: t.TempDir(), dir: t.TempDir()}
	old := d.rent("old", 2, "cube/shop:1")
	old.file(blocks(before)[0].text)
	agent := &process{name: "n1", host: old.host, bind: old.host.ip, dir: t.TempDir(), log: &lockedBuffer{},
		args: []string{"-server", "-client", "-edge"}}
	agent.start(t)
	s := &site{fleet: &fleet{t: t, servers: []*process{agent}}}
	t.Cleanup(s.logFailure)
	waittest.Eventually(s.t, "the node is ready", generous, func() error { return s.nodesReady(1) })
	old.must("cube settings apply cluster.hcl")
	d.deployShop(old)
	d.router.sh(t, "%s/orders -d name=teapot", strings.Replace(shopCurl, "10.77.0.1", old.host.ip, 1))
	const inDatabase = "cube task exec shop/db -- "
	balanced := func(p *reader) error {
		out := p.run(inDatabase + `psql -U postgres shop -c "` + balancesAddUp + `"`)
		if !strings.Contains(out, "balanced: true") {
			return errors.New(out)
		}
		return nil
	}
	old.must(inDatabase + "pgbench -U postgres -iq -s 2 shop")
	old.host.daemon(t, binary, strings.Fields(inDatabase + "pgbench -U postgres -n -R 200 -T 900 shop")[1:]...)
	waittest.Eventually(s.t, "the load has begun", generous, func() error { return balanced(old) })
	old.follow(before)

	old.host.halt()
	fresh := d.rent("new", 1)
	fresh.follow(after)
	waittest.Eventually(s.t, "the order is back", generous, func() error {
		if out, err := d.router.try("%s/orders", shopCurl); out != "teapot" {
			return fmt.Errorf("%q, %v\n%s", out, err, fresh.run("cube task status shop"))
		}
		return nil
	})
	if err := balanced(fresh); err != nil {
		t.Error(err)
	}
}

// drill holds what outlives the machines.
type drill struct {
	t          *testing.T
	router     *machine
	store, dir string
}

// rent boots a machine that has the store, and the images that would come from a registry.
func (d *drill) rent(name string, number int, images ...string) *reader {
	t := d.t
	t.Helper()
	p := &reader{t: t, dir: d.dir, home: t.TempDir()}
	p.host = d.router.attach(t, name, number)
	p.host.disk = filepath.Join(p.home, "docker")
	awaitText(t, "Docker's log", "API listen on", p.host.startDocker(t).String)
	archive := filepath.Join(p.home, "images.tar")
	save := exec.Command("docker", append([]string{"save", "-o", archive, "cube/postgres:1", "cube/redis:1"},
		images...)...)
	if out, err := save.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s\nTo build the images, run: make tools", err, out)
	}
	p.host.sh(t, `docker load -i %[1]s; rm %[1]s; ln -s %s %s/cube
		mount -t tmpfs none /mnt; mkdir /mnt/backups; mount --bind %s /mnt/backups`, archive, binary, p.home, d.store)
	return p
}

// deployShop runs the Django example with backup blocks, and with an image that only the cluster has.
func (d *drill) deployShop(p *reader) {
	d.t.Helper()
	file, err := os.ReadFile(examplesDir + "django/shop.hcl")
	if err != nil {
		d.t.Fatal(err)
	}
	text := regexp.MustCompile(`\{ (destination = \S+) \}`).ReplaceAllString(string(file), "{\n$1\nbackup {}\n}")
	p.file("# shop.hcl\n" + regexp.MustCompile(`image += var\.image`).ReplaceAllString(text, "build {}"))
	p.file("# Dockerfile\nFROM cube/shop:1\nCOPY shop.hcl /\n")
	p.must("printf pony | cube secret set shop-db-password && printf key | cube secret set shop-secret-key")
	p.host.sh(d.t, "cd %s; %s run -timeout 4m -var postgres_image=cube/postgres:1 -var redis_image=cube/redis:1 "+
		"shop.hcl >&2", d.dir, binary)
}

// follow runs the commands of a page's transcripts. Each must succeed.
func (p *reader) follow(page string) {
	p.t.Helper()
	for _, step := range regexp.MustCompile(`(?m)^\$ (.*)`).FindAllStringSubmatch(page, -1) {
		if command := step[1]; strings.HasPrefix(command, "cube agent") {
			p.agent(command, "==> Cube agent")
		} else {
			p.must(command)
		}
	}
}

func (p *reader) must(command string) {
	p.t.Helper()
	out, ok := strings.CutSuffix(p.run(command+" && printf succeeded"), "succeeded")
	p.t.Logf("$ %s\n%s", command, out)
	if !ok {
		p.t.Fatal("the command failed")
	}
}
