//go:build integration && rclone && long

package e2e

import (
	"cmp"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

var recordTo = flag.String("record-to", "", "the SVG file to which TestFrontPage writes its recording")

// TestFrontPage takes the README's files and commands to three bare machines, and loses the one with the database.
// 'make recording' keeps what the terminal shows meanwhile.
func TestFrontPage(t *testing.T) {
	r := &recording{guide: newGuide(t, 3)}
	for _, b := range blocks(readRepositoryFile(t, "website/docs/getting-started.md")) {
		r.laptop.save(b)
	}
	for name, m := range r.machines {
		r.zone.point(name, m.ip)
	}
	r.pointDNS("10.77.0.1", "10.77.0.2", "10.77.0.3")
	page := readRepositoryFile(t, "README.md")
	_, page, _ = strings.Cut(page, "## From rented machines to production")
	production, page, _ := strings.Cut(page, "## Every day")
	everyDay, _, _ := strings.Cut(page, "\n## ")

	r.goToProduction(production)
	r.takeOrder()
	r.cutPowerAndRecover()
	r.render(cmp.Or(*recordTo, filepath.Join(t.TempDir(), "recording.svg")))

	const logEnd = `{{(index .Backups 0).LogUntil.Format "2006-01-02T15:04:05.000Z07:00"}}`
	moment := r.run("cube volume backup list data -t '" + logEnd + "'")
	r.own = append(r.own, "2027-01-04 14:03", moment, "-it", "-i")
	for _, row := range regexp.MustCompile("(?m)`(cube .*)` \\|$").FindAllStringSubmatch(everyDay, -1) {
		switch command := row[1]; strings.Fields(command)[1] {
		case "node": // The recording has done that.
		case "ui":
			r.says("timeout -s INT 5 "+command+" || true", "http://")
		case "run":
			r.run("echo >>app.py; " + command)
		case "volume":
			r.says("! "+command, "-accept-loss data_shop")
		default:
			r.run(command)
		}
	}
}

func (r *recording) goToProduction(section string) {
	var commands []string
	for _, b := range blocks(section) {
		if b.language != "sh" {
			r.laptop.save(block{b.language, r.personalize(b.text)})
			continue
		}
		for line := range strings.Lines(b.text) {
			command, _, _ := strings.Cut(line, "#")
			commands = append(commands, strings.TrimSpace(command))
		}
	}
	if len(commands) != 4 {
		r.t.Fatalf("the recording is made for four commands, but the README has %q", commands)
	}
	install, settings, secret, run := commands[0], commands[1], commands[2], commands[3]

	r.scene("1/5  Set up three machines, with backups and alarms")
	r.enter(install)
	r.pause(time.Second)
	r.skip("a test authority takes the place of Let's Encrypt", func() {
		r.run("cube settings apply " + write(r.t, "authority.hcl", r.personalize("# cluster.hcl\n")))
	})
	r.enter(settings)
	r.pause(1500 * time.Millisecond)

	r.scene("2/5  Deploy a shop with its database")
	r.enter(secret)
	r.enter(run)
	r.pause(2 * time.Second)
}

func (r *recording) takeOrder() {
	r.scene("3/5  Take an order")
	r.skip("the certificate arrives, and the first backup ends", func() {
		r.await(visitShop, "Hello! Orders so far: 0")
		r.await("cube volume list | grep -c '^data_shop .*continuous'", "1")
	})
	ordered := time.Now()
	r.enter("curl https://shop.example.com -d teapot")
	r.skip("Cube sends the database's log to the bucket", func() {
		r.await(fmt.Sprintf("cube volume backup list data -t '{{gt (index .Backups 0).LogUntil.UnixNano %d}}'",
			ordered.UnixNano()), "true")
	})
	r.pause(time.Second)
}

func (r *recording) cutPowerAndRecover() {
	victim := r.run("cube volume list | grep '^data_shop' | grep -ow 'm[123]'")
	r.scene("4/5  Cut the power of " + victim + ", which has the database")
	command := "cube node recover " + victim
	r.machines[victim].powerOff()
	r.skip("Cube notices, and tells your chat", func() { awaitText(r.t, "the chat", command, r.calls.String) })
	r.enter("cube status")
	r.pause(3500 * time.Millisecond)

	r.scene("5/5  Recover, and find the order")
	r.enter(command)
	r.pause(time.Second)
	var others []string
	for name, m := range r.machines {
		if name != victim {
			others = append(others, m.ip)
		}
	}
	r.skip("the dead machine's DNS record is removed, and the shop opens", func() {
		r.pointDNS(others...)
		r.await(visitShop, "Hello! Orders so far: 1")
	})
	r.enter("curl https://shop.example.com")
	if !strings.Contains(r.enter("cube exec shop/db -- psql -U postgres shop -Atc 'SELECT item FROM orders'"), "teapot") {
		r.t.Error("the order is lost")
	}
	r.pause(3 * time.Second)
}
