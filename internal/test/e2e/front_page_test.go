//go:build integration && rclone && long

package e2e

import (
	"cmp"
	"flag"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var recordTo = flag.String("record-to", "", "the SVG file to which TestFrontPage writes its recording")

// TestFrontPage takes the README's files and commands to three bare machines, and cuts the power of the one with the
// database. The shop must come back without a command, and have its last order.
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
	top, page, _ := strings.Cut(readRepositoryFile(t, "README.md"), "## From rented machines to production")
	production, page, _ := strings.Cut(page, "## Every day")
	everyDay, _, _ := strings.Cut(page, "\n## ")
	r.laptop.save(block{"hcl", r.personalize(blocks(top)[0].text)})

	r.goToProduction(production)
	victim := r.takeOrder()
	r.cutPower(victim)
	r.render(cmp.Or(*recordTo, filepath.Join(t.TempDir(), "recording.svg")))

	r.await(isContinuous, "1")
	const logEnd = `{{(index .Backups 0).LogUntil.Format "2006-01-02T15:04:05.000Z07:00"}}`
	moment := r.run("cube volume backup list data -t '" + logEnd + "'")
	r.own = append(r.own, "2027-01-04 14:03", moment, "-it", "-i")
	rows := regexp.MustCompile("(?m)`(cube .*)` \\|$").FindAllStringSubmatch(everyDay, -1)
	// Until the dead machine is given up, a search of the logs fails for lack of its lines.
	i := slices.IndexFunc(rows, func(row []string) bool { return strings.HasPrefix(row[1], "cube node recover") })
	for _, row := range slices.Concat(rows[i:i+1], rows[:i], rows[i+1:]) {
		switch command := row[1]; strings.Fields(command)[1] {
		case "node":
			r.enter(strings.Replace(command, "m1", victim, 1))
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

// takeOrder returns the machine that has the database.
func (r *recording) takeOrder() (primary string) {
	r.scene("3/5  Take an order")
	r.skip("the certificate arrives, and the database gets its backup and its standby", func() {
		r.await(visitShop, "Hello! Orders so far: 0")
		r.await(isContinuous, "1")
		r.await(hasStandby, "1")
	})
	primary = r.run(findPrimary)
	r.enter("cube status shop | grep Standby")
	r.enter("curl https://shop.example.com -d teapot")
	r.pause(2 * time.Second)
	return primary
}

// cutPower only runs commands that look. DNS keeps the dead machine's address, so curl needs a time limit to try
// another.
func (r *recording) cutPower(victim string) {
	r.machines[victim].powerOff()
	r.scene("4/5  Cut the power of " + victim + ", which has the database, and do nothing")
	r.skip("Cube notices, promotes the standby, and the shop opens", func() {
		r.await(visitShop, "Hello! Orders so far: 1")
	})
	r.skip("Cube tells your chat", func() { awaitText(r.t, "the chat", promoted, r.calls.String) })
	r.enter("cube status")
	r.pause(4 * time.Second)

	r.scene("5/5  The last order is there")
	r.enter("curl -m 10 https://shop.example.com")
	if !strings.Contains(r.enter(queryShop+"'SELECT item FROM orders'"), "teapot") {
		r.t.Error("the order is lost")
	}
	r.pause(3 * time.Second)
}
