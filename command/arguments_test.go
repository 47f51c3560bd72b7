package command

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/posener/complete"

	"cube/api"
	"cube/command/cli"
)

func TestArguments(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, fakeTask("web")+hclBlock(`job "shop"`, fakeTask("cart"), fakeTask("pay")))
		printsJSONAndTemplates(u)
		completesNamesAndIDs(u)
		refusesBadArguments(u)
		refusesAmbiguousPrefixes(u)
	})
}

func printsJSONAndTemplates(u user) {
	for _, line := range []string{
		"task status", "task status web", "node status", "node status n1", "alloc status", "task explain -evals",
		"server members", "operator raft list-peers",
	} {
		u.fresh()
		u.cube(0, append(strings.Fields(line), "-json")...)
		if out := u.stdout.String(); !strings.HasPrefix(out, "{") && !strings.HasPrefix(out, "[") {
			u.t.Errorf("%s -json: %s", line, out)
		}
		u.fresh()
		u.cube(0, append(strings.Fields(line), "-t", "{{json .}}")...)
		if strings.Count(u.stdout.String(), "\n") != 1 || u.stderr.String() != "" {
			u.t.Errorf("%s -t: %s%s", line, u.stdout.String(), u.stderr.String())
		}
		u.cube(1, append(strings.Fields(line), "-json", "-t", "x")...)
		u.complains("-json cannot be combined with -t")
		u.cube(1, append(strings.Fields(line), "-t", "{{.")...)
		u.complains("Error parsing the -t template: ")
	}
}

func completesNamesAndIDs(u user) {
	web, commands := u.job("web").Allocations[0], allCommands(u.meta)
	for _, c := range []struct{ command, flag, typed, want string }{
		{"task status", "", "w", "web"}, {"stop", "", "sh", "shop"}, {"node status", "", web.NodeID[:4], web.NodeID},
		{"node eligibility", "", "", "n1"}, {"node drain", "", "", "n1"},
		{"node remove", "", "", "n1"}, {"node remove", "", "", "s1"},
		{"logs", "-alloc", web.ID[:4], web.ID}, {"task explain", "-eval", "", web.Evaluation},
	} {
		cmd := commands[c.command].(*cli.Command)
		predictor := cmd.AutocompleteArgs()
		if c.flag != "" {
			predictor = cmd.AutocompleteFlags()[c.flag]
		}
		if got := predictor.Predict(complete.Args{Last: c.typed}); !slices.Contains(got, c.want) {
			u.t.Errorf("%+v: got %q", c, got)
		}
	}
}

func refusesBadArguments(u user) {
	u.meta.Recover = func(string) (string, error) { u.t.Error("recovered unasked"); return "", nil }
	u.refuses(1, map[string]string{
		"status nope":                       `Error: job "nope" not found`,
		"status shop/nope":                  `job "shop" has no task "nope". Available tasks: cart, pay`,
		"stop nope":                         `Error: job "nope" not found`,
		"stop -purge shop/pay":              `are for a whole job`,
		"logs nope":                         `Error: job "nope" not found`,
		"logs web -instance 9":              `job "web" has no instance 9`,
		"logs web -tail -2":                 `-tail must be a non-negative integer`,
		"node status nope":                  `Error: no node matches "nope"`,
		"node eligibility n1":               `specify either -enable or -disable`,
		"node drain nope":                   `Error: no node matches "nope"`,
		"node drain n1 -deadline -5m":       `-deadline must be positive, got -5m0s`,
		"node drain n1 -deadline 0":         `To stop all instances immediately, use -force`,
		"node drain n1 -force -deadline 1m": `-force cannot be combined with -deadline`,
		"node drain n1 -keep-ineligible":    `-keep-ineligible requires -cancel`,
		"node drain n1 -cancel -message x":  "-cancel cannot be combined with -message",
		"alloc status nope":                 `Error: no allocation matches the ID prefix "nope"`,
		"alloc stop nope":                   `Error: no allocation matches the ID prefix "nope"`,
		"logs -alloc nope":                  `Error: no allocation matches the ID prefix "nope"`,
		"task explain -eval nope":           `Error: no evaluation matches the ID prefix "nope"`,
		"node remove":                       `missing argument: this command requires <machine>`,
		"node remove nope":                  `no node matches "nope"`,
		"operator raft recover -data-dir=x": "action cannot be undone. Use -yes to confirm in non-interactive mode",
		"node remove -only server n1":       `no server matches "n1"`,
		"node remove -only client s1":       `no node matches "s1"`,
		"node remove -only both n1":         "must be client or server",
		"logs":                              "no job was named",
		"logs -alloc 3afe web":              "-alloc cannot be combined",

		"task explain web/db":          `job "web" has no task "db". Available tasks: web`,
		"task explain -node n9 web":    `no node matches "n9"`,
		"task explain":                 "no job was named",
		"task explain nobody":          `job "nobody" not found`,
		"task explain -eval 62 web":    "-eval cannot be combined",
		"task explain -evals -node n1": "-evals cannot be combined",
		"task explain -stale web":      "-stale requires",

		"top":                     "standard output is not a terminal. Use -once instead",
		"top -sort age":           `invalid -sort "age": must be name, cpu or memory`,
		"top -node n1 -job web":   "-node cannot be combined with -job",
		"top -once -node nowhere": `nowhere`,
		"top -once -job nothing":  `Error: job "nothing" not found`,
		"top -job nothing":        `Error: job "nothing" not found`,
		"top web":                 "this command takes no arguments",

		"task scale web many":              `count must be between 0 and 100000, got "many"`,
		"task scale web -- -1":             "count must be between",
		"task scale web -1":                "count must be between",
		"task scale web 100001":            "count must be between",
		"task scale web":                   "this command requires <name> <count>",
		"task scale nobody 3":              `Error: job "nobody" not found`,
		"task restart nobody":              `Error: job "nobody" not found`,
		"task restart -instance x web":     "must be between 0 and 99999",
		"task restart -instance -1 web":    "must be between 0 and 99999",
		"task revert":                      "this command requires <name> [version]",
		"task revert nobody 3":             `Error: job "nobody" not found`,
		"task revert -check-index x web 3": "must be a non-negative integer",

		"volume create -node n1 ../data":           `volume name "../data" must contain only lowercase letters`,
		"volume status data":                       `volume "data" not found`,
		"volume delete data":                       `volume "data" not found`,
		"volume delete -accept-loss -no-undo data": "the name that Cube printed",
	})
	u.refuses(exitExec, map[string]string{"exec nobody -- true": `Error: job "nobody" not found`})
	u.refuses(255, map[string]string{"sim scale nope=3": `job "nope" not found`})
}

// twinNodes stands for nodes whose random IDs happen to start alike.
type twinNodes struct{ api.Cluster }

func (twinNodes) Node(context.Context, string, api.Query) (*api.NodeView, api.ReadMeta, error) {
	return nil, api.ReadMeta{}, api.Errorf(api.CodeAmbiguous, "2 nodes match")
}

func refusesAmbiguousPrefixes(u user) {
	u.through(twinNodes{u.c.Up()}).refuses(1,
		map[string]string{"node status aa": "2 nodes match", "task explain -node aa web": "2 nodes match"})
}
