//go:build long

package main

import (
	"fmt"
	"testing"

	"cube/fsm"
	"cube/internal/test/released"
)

const (
	addTypo     = `printf '\nlog_levle = "debug"\n' >/etc/cube/typo.hcl`
	removeTypo  = "rm /etc/cube/typo.hcl"
	typoRefused = `(?s)/etc/cube/typo\.hcl:2.*the installed version stays`

	dropIn    = "/etc/systemd/system/cube.service.d/test.conf"
	addDropIn = `printf '[Service]\n%s\n' | install -D -m 644 /dev/stdin ` + dropIn + "; systemctl daemon-reload\n"
)

// manager has the commands of a package manager.
type manager struct {
	install string // the start of its block in the guide
	force   string // the flags that also install an older or the same version
	// verify prints the installed version. It fails if the package is unfinished, or its binary is another one.
	verify string
}

var (
	dpkg = manager{
		install: "dpkg --install",
		verify: `test -z "$(dpkg --audit; dpkg --verify cube | grep bin/cube)"; apt-get -qq check
			dpkg-query --show --showformat '${Version}' cube`,
	}
	rpm = manager{
		install: "rpm --upgrade",
		force:   " --force",
		verify:  `test -z "$(rpm --verify cube | grep bin/cube)"; rpm --query --queryformat '%{VERSION}' cube`,
	}
)

// refusals installs packages with which the agent would not start. The machine must keep the version that it has.
func (s suite) refusals(t *testing.T, pm manager) {
	const firstPackage, oldestPackage = `^0\.1\.0~dev\.20260101100000$`, `^0\.1\.0~dev\.20260301100000$`
	m := boot(t, s.releases, newNetwork(t), "m1")
	install := func(version string) string { return s.withFiles(t, version, pm.install) }
	comesUpWith := func(commit string) {
		t.Helper()
		m.reboot()
		m.await("cube cluster status", "1 ready")
		expect(t, m.run("/proc/"+m.unit("MainPID")+"/exe version"), "Commit += "+commit)
	}
	// The unit stays in the state "activating" while the old binary runs, as with a server that loads much data.
	slowStart := fmt.Sprintf(addDropIn, "ExecStartPost=/bin/sleep 15") + `systemctl restart --no-block cube
		until systemctl show cube --property SubState | grep -q start-post; do sleep 0.1; done`
	m.run(install(first) + "\n" + s.block(t, "systemctl enable"))

	t.Log("The first release stays, whether its agent is running, starting, or only enabled")
	for _, state := range []string{"true", slowStart, "rm " + dropIn + "; systemctl daemon-reload; systemctl stop cube"} {
		m.run(state + "\n" + addTypo)
		expect(t, m.fails(install(oldest)), typoRefused)
		expect(t, m.run(removeTypo+"\n"+pm.verify), firstPackage)
	}
	comesUpWith(released.Commit)

	t.Log("A later development build is an upgrade, which also reaches an agent that is still starting")
	m.run(slowStart + "\n" + install(oldest) + "\nrm " + dropIn + "; systemctl daemon-reload")
	expect(t, m.run(pm.verify), oldestPackage)
	expect(t, m.run("/proc/"+m.unit("MainPID")+"/exe version"), "Commit += 0123abcd")

	t.Log("The first release can't read the data anymore")
	m.await("cat /var/lib/cube/server/marker.json", fsm.StateVersion(fsm.LatestVersion))
	expect(t, m.fails(install(first)+pm.force), `(?s)written by a newer version.*would not start with this package`)
	comesUpWith("0123abcd")
	if pm == rpm { // It lists both versions.
		m.run(install(oldest) + pm.force)
	}
	expect(t, m.run(pm.verify), oldestPackage)

	t.Log("The agent doesn't come back after its restart")
	m.run(fmt.Sprintf(addDropIn, `ExecStart=\nExecStart=/usr/bin/cube agent -config /nowhere`))
	out, err := m.try(install(middle))
	expect(t, out, `Error .*/nowhere.*\n.*The agent has not come back`)
	if pm == dpkg && err == nil { // rpm ignores the failure of such a script before its version 6.
		t.Error("dpkg has reported success")
	}
	m.run("dpkg --configure --pending") // as the next installation of any package does
	expect(t, m.run(pm.verify), `^0\.1\.0~rc1$`)

	t.Log("An agent that is neither running nor enabled holds no package up")
	m.run("systemctl disable --now cube\n" + addTypo + "\n" + install(newest))
	expect(t, m.run(pm.verify), `^0\.1\.0$`)
}
