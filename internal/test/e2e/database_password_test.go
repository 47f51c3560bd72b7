//go:build integration && long

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestChangeDatabasePassword runs the recipe in the docs against the Django example, with a real PostgreSQL.
func TestChangeDatabasePassword(t *testing.T) {
	page, err := os.ReadFile("../../../website/docs/guides/secrets.md")
	_, section, found := strings.Cut(string(page), "## Change a database's password")
	if !found {
		t.Fatal("the recipe is missing:", err)
	}
	recipe := strings.TrimSpace(blocks(section)[0].text)
	file, err := filepath.Abs(examplesDir + "django/shop.hcl")
	if err != nil {
		t.Fatal(err)
	}
	disk, archive := t.TempDir(), filepath.Join(t.TempDir(), "images.tar")
	p := &reader{t: t, dir: homeFor(t, 0), home: homeFor(t, 0), host: bootMachine(t, "vm")}
	p.host.disk = disk
	p.host.withDocker(t, "--bip", "169.254.17.1/24")
	save := exec.Command("docker", "save", "-o", archive, "cube/shop:1", "cube/postgres:1", "cube/redis:1")
	if out, err := save.CombinedOutput(); err != nil {
		t.Fatalf("docker save: %v: %s", err, out)
	}
	p.host.sh(t, "docker load -i %s; ln -s %s %s/cube", archive, binary, p.home)
	p.agent("cube agent -dev", "...")

	const curl = "curl -fsS -m 30 http://shop.localhost/orders"
	p.must("printf pony | cube secret set shop-db-password && printf key | cube secret set shop-secret-key")
	p.must("cube run -var image=cube/shop:1 -var postgres_image=cube/postgres:1 -var redis_image=cube/redis:1 " + file)
	p.must("printf horse | cube secret set shop-db-password 2>&1 | grep 'add -accept-loss shop/password'")
	p.must(curl + " -d name=before")

	p.must(recipe)
	p.must(curl + " -d name=after && " + curl + " | grep before")
	out := p.run("cube task exec shop/worker -- psql postgres://postgres:pony@db/shop -c 'SELECT 1'")
	if !strings.Contains(out, "authentication failed") {
		t.Errorf("the old password must be refused, got: %s", out)
	}
}
