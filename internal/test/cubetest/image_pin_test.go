package cubetest

import (
	"fmt"
	"strings"
	"testing"

	"cube/api"
	"cube/internal/test/tier"
)

func TestWhichSubmissionsFollowATag(t *testing.T) {
	tier.Slow(t)
	withReleaser(t, 1, func(o *releaser) {
		o.registry.check = func(started, []started) {}
		task := func(name, image, more string) string {
			return fmt.Sprintf("task %q {\ndriver = \"fake\"\nimage = %q\n%s\n}\n", name, image, more)
		}
		// submit checks the image of the file's last job. want is nil if it must have no digest.
		submit := func(source string, pull api.PullPolicy, want *build, warning string) {
			o.t.Helper()
			r, err := o.Up().RegisterJobs(o.t.Context(), api.Submission{Source: source, Pull: pull}, api.WriteMeta{})
			o.Servers[0].check(err)
			status, _, err := o.Up().Job(o.t.Context(), r.Jobs[len(r.Jobs)-1].Name, api.Query{})
			o.Servers[0].check(err)
			_, got := api.SplitPin(status.Job.Tasks[0].Image)
			if (got == "") != (want == nil) || (want != nil && got != want.digest) {
				o.t.Fatalf("got digest %q, want %+v", got, want)
			}
			if said := fmt.Sprint(r.Warnings); !strings.Contains(said, warning) ||
				(warning == "" && strings.Contains(said, "image ")) {
				o.t.Fatalf("got warnings %s, want %q", said, warning)
			}
			o.registry.setDown(false)
			o.pause(40)
		}

		// An edit in the web UI keeps the pin, and asks no registry.
		first := o.newest["app:latest"]
		submit(task("web", "app:latest", ""), api.PullNone, first, "")
		o.push("app:latest", flawless)
		submit(task("web", "app:latest", "count = 2"), api.PullNone, first, "")
		o.registry.mu.Lock()
		if o.registry.lookups != 1 {
			o.t.Errorf("got %d lookups, want 1", o.registry.lookups)
		}
		o.registry.mu.Unlock()
		o.registry.setDown(true)
		submit(task("web", "app:latest", ""), api.PullDefault, first, "it stays at "+api.ShortDigest(first.digest))

		if said := o.cube("task inspect web"); !strings.Contains(said.err, "app:latest@"+first.digest) {
			o.t.Errorf("inspect doesn't name the digest: %+v", said)
		}

		// A database keeps its image, also across a typo, and so does the rest of its file.
		const volume = `volume "data" { destination = "/data" }`
		db, file := o.newest["db:1"], task("db", "db:1", volume)+task("dump", "db:1", "")
		submit(task("db", "db:1", volume), api.PullDefault, db, "")
		o.push("db:1", flawless)
		submit(task("db", "db:typo", volume), api.PullDefault, nil, "cannot look up image db:typo")
		submit(file, api.PullDefault, db, "-pull")
		submit(file, api.PullAll, o.newest["db:1"], "")
		if said := o.cube("task revert db"); !strings.Contains(said.err, `task "db" has data, and goes back to image`) {
			o.t.Errorf("a revert of the database: %+v", said)
		}

		// A task can choose for itself.
		kept, eager := task("kept", "db:1", `pull = "missing"`), task("eager", "db:1", volume+"\n"+`pull = "always"`)
		db = o.newest["db:1"]
		submit(kept+eager, api.PullDefault, db, "")
		o.push("db:1", flawless)
		submit(kept, api.PullDefault, db, "")
		submit(eager, api.PullDefault, o.newest["db:1"], "")
		submit(kept, api.PullAll, o.newest["db:1"], "")

		// A job without a digest gets one when its instances are replaced anyway, or when its tag moves.
		for _, name := range []string{"edited", "moved"} {
			o.registry.setDown(true)
			submit(task(name, "proxy:1", ""), api.PullDefault, nil, "nodes may run different code")
			submit(task(name, "proxy:1", ""), api.PullDefault, nil, "no digest")
		}
		submit(task("edited", "proxy:1", `args = ["new"]`), api.PullDefault, o.newest["proxy:1"], "")
		o.push("proxy:1", flawless)
		submit(task("moved", "proxy:1", ""), api.PullDefault, o.newest["proxy:1"], "")
	})
}
