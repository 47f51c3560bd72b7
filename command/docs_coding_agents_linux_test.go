package command

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"cube/api"
	"cube/command/cli"
)

// TestPageForCodingAgents reads the page as a coding agent would, and runs its commands with the token that it gets.
func TestPageForCodingAgents(t *testing.T) {
	withCluster(t, 1, func(person user) {
		person.t.Chdir(person.t.TempDir())
		person.types(0, "-h")
		person.follows("coding agent, first run")
		page := person.stdout.String()

		agent := person.through(person.c.WithRole(api.RoleCI, "staging"))
		agent.env[cli.NamespaceVariable] = "staging"
		const data = `volume "data" { destination = "/data" }`
		for _, block := range regexp.MustCompile("(?ms)^```(\\w[^\n]*)\n(.*?)^```").FindAllStringSubmatch(page, -1) {
			switch language, text := block[1], block[2]; language {
			case "hcl": // The cluster has no Docker.
				text = regexp.MustCompile(`image = .*`).ReplaceAllString(text, `driver = "fake"`)
				if err := os.WriteFile("cube.hcl", []byte(text), 0o600); err != nil {
					person.t.Fatal(err)
				}
			case "sh person":
				person.runsScript(text)
				person.complains("ci in namespace staging")
			default:
				agent.runsScript(text)
			}
		}
		if got := person.job("staging:web").Summary.Status; got != api.JobRunning {
			person.t.Errorf("the job is %s", got)
		}

		// What the page says about the token and the exit codes
		agent.types(1, "cp", "web:/etc/hosts", ".")
		agent.complains(`needs the "exec" capability`)
		agent.types(1, "logs", "web")
		agent.runs(2, fakeTask("broken", "config {\nrun_for = \"1s\"\nexit_code = 3\nlines = 1\n}"))
		agent.shows("err 1")
		agent.runs(0, fakeTask("db", data))
		agent.runs(1, fakeTask("db"))
		agent.complains("-accept-loss")
		help := allCommands(person.meta)["run"].Help()
		for _, flag := range regexp.MustCompile(`-accept-[a-z-]+`).FindAllString(help, -1) {
			if !strings.Contains(page, "`"+flag+"`") {
				person.t.Errorf("the page doesn't say what %s allows", flag)
			}
		}
	})
}

// runsScript runs each line. A command must succeed, unless its comment names another exit code.
func (u user) runsScript(text string) {
	u.t.Helper()
	for line := range strings.Lines(text) {
		command, comment, _ := strings.Cut(strings.TrimSpace(line), "# ")
		code, _ := strconv.Atoi(strings.TrimPrefix(comment, "exits with "))
		u.types(code, strings.Fields(command)[1:]...)
	}
}
