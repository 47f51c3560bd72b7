package containers

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/internal/tools/bench/result"
)

const (
	// appScript writes a Django app. Its page has its version, and the time at which it first answered the check.
	appScript = `mkdir -p app; cd app
	cat >app.py <<-END
		import functools, time
		from django import conf, http, urls
		from django.core import wsgi
		conf.settings.configure(ROOT_URLCONF="app", ALLOWED_HOSTS=["*"])
		page = functools.cache(lambda: f"$VERSION {time.time_ns()}")
		urlpatterns = [urls.path("", lambda request: http.HttpResponse(page()))]
		application = wsgi.get_wsgi_application()
	END
	cat >Dockerfile <<-END
		FROM base
		WORKDIR /site
		COPY app.py .
		CMD ["gunicorn", "--bind", ":8000", "--env", "DJANGO_SETTINGS_MODULE=", "app"]
	END
	cat >cube.hcl <<-END
		task "web" {
			count = 2
			build {}
			port "http" { to = 8000 }
			route "` + siteHost + `" { tls = "off" }
			check "up" {
				type = "http"
				path = "/"
			}
		}
	END`

	// runScript puts the time in nanoseconds before each line of the output, which is verbose to name every step.
	runScript = `cd app; bash -o pipefail -c '"$PROGRAM" run -verbose 2>&1 |
		while read -r line; do echo "${EPOCHREALTIME/./}000 $line"; done'`

	// creationsScript prints when the engines created instances, which they do as soon as they have the image.
	creationsScript = `for n in 1 2 3; do
			docker -H "unix://$HOME/docker$n.sock" events --since $SINCE --until $(date +%s.%N) \
				--filter event=create --filter label=cube.agent --format '{{.TimeNano}} created'
		done`
)

// Deploy changes a line of an app several times, and follows each 'cube run' while a visitor calls the app. The host's
// engine must have the image base, with Django and gunicorn. It needs root, and must be called inside the module's
// tree.
func Deploy(ctx context.Context, cfg Config, base string, turns int) (*result.Result, error) {
	return withPrograms(ctx, cfg, func(ctx context.Context, cfg Config, program, hello string) (*result.Result, error) {
		t := trial{system: cube(program), cfg: cfg, result: result.New("deploy")}
		t.result.Set("base image", base)
		t.result.Set("turns", turns)
		t.result.Note("Each time counts from the start of the command, and is the median of all turns")
		return t.result, t.run(ctx, hello, t.startAgents,
			func(ctx context.Context) error { return t.startApp(ctx, base) },
			func(ctx context.Context) error { return t.measureDeploys(ctx, turns) })
	})
}

func (t *trial) startApp(ctx context.Context, base string) error {
	t.cfg.Progress("deploying the first version")
	if err := t.saveImage(ctx, base); err != nil {
		return err
	}
	_, _, err := t.machines[0].Sh(ctx, "docker load -i image; docker tag "+base+" base; VERSION=1; "+appScript+`
		"$PROGRAM" node edge n1; "$PROGRAM" run`)
	return err
}

func (t *trial) measureDeploys(ctx context.Context, turns int) error {
	v := newVisitor(t.router)
	seconds := map[string][]float64{}
	for turn := range turns {
		if err := sleep(ctx, settleTime); err != nil {
			return err
		}
		steps, err := t.deploy(ctx, v, turn+2)
		if err != nil {
			return err
		}
		t.cfg.Progress("turn %d: %.1f s", turn+1, steps[commandReturns].Seconds())
		for name, after := range steps {
			seconds[name] = append(seconds[name], after.Seconds())
		}
	}
	median := func(name string) float64 { return slices.Sorted(slices.Values(seconds[name]))[turns/2] }
	byTime := func(a, b string) int { return cmp.Compare(median(a), median(b)) }
	for _, name := range slices.SortedFunc(maps.Keys(seconds), byTime) {
		t.result.Add(name, median(name), "s")
	}
	t.result.Add(commandReturns+", slowest", slices.Max(seconds[commandReturns]), "s")
	t.result.Add("requests", float64(v.requests), "")
	t.result.Add("failed requests", float64(v.failed), "")
	if v.failure != nil {
		t.result.Note("The first failed request: %v", v.failure)
	}
	return nil
}

const commandReturns = "the command returns"

// deploy runs a new version, and returns the time from the start of the command to each step.
func (t *trial) deploy(ctx context.Context, v *visitor, version int) (map[string]time.Duration, error) {
	m := t.machines[0]
	if _, _, err := m.Sh(ctx, fmt.Sprintf("VERSION=%d; %s", version, appScript)); err != nil {
		return nil, err
	}
	var checked, served []time.Time
	var visiting sync.WaitGroup
	visit, leave := context.WithCancel(ctx)
	visiting.Go(func() { checked, served = v.visit(visit, version) })
	began := time.Now()
	output, _, err := m.Sh(ctx, runScript)
	steps := map[string]time.Duration{commandReturns: time.Since(began)}
	leave()
	visiting.Wait()
	if err != nil {
		return nil, err
	}
	creations, _, err := m.Sh(ctx, fmt.Sprintf("SINCE=%d; %s", began.Unix(), creationsScript))
	if err != nil {
		return nil, err
	}
	events, err := t.eventsSince(ctx, began)
	if err != nil {
		return nil, err
	}
	each := func(what string) []string { return []string{"first " + what, "second " + what} }
	for _, s := range []struct {
		names []string
		times []time.Time
	}{
		{[]string{"build begins"}, timesOf(output, `Building "web"`)},
		{[]string{"export begins"}, timesOf(output, " exporting 1 of ")},
		{[]string{"upload begins"}, timesOf(output, "Pushing the image")},
		{[]string{"version is submitted"}, events[model.EventSubmitted.String()]},
		{each("instance is placed"), events[model.EventPlaced.String()]},
		{each("instance has its image and container"), timesOf(creations, "created")},
		{each("instance runs"), events[model.EventStarted.String()]},
		{each("instance passes its check"), checked},
		{each("instance is healthy"), events[model.EventHealthy.String()]},
		{each("instance serves the new code"), served},
		{each("old instance has stopped"), events[model.EventTerminated.String()]},
	} {
		if len(s.times) != len(s.names) {
			return nil, fmt.Errorf("found %d times for %q. The command printed:\n%s", len(s.times), s.names, output)
		}
		slices.SortFunc(s.times, time.Time.Compare)
		for i, name := range s.names {
			steps[name] = s.times[i].Sub(began)
		}
	}
	return steps, nil
}

// eventsSince returns the times of the job's events, by type.
func (t *trial) eventsSince(ctx context.Context, began time.Time) (map[string][]time.Time, error) {
	out, _, err := t.machines[0].Sh(ctx, `"$PROGRAM" events -job web -n -1 -json`)
	if err != nil {
		return nil, err
	}
	times := map[string][]time.Time{}
	for line := range strings.Lines(out) {
		var e api.EventView
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			return nil, fmt.Errorf("failed to read the event %q: %w", line, err)
		}
		if e.At.After(began) {
			times[e.Type] = append(times[e.Type], e.At)
		}
	}
	return times, nil
}

// timesOf returns the times, in nanoseconds, at the start of the lines that contain text.
func timesOf(lines, text string) (times []time.Time) {
	for line := range strings.Lines(lines) {
		stamp, _, _ := strings.Cut(line, " ")
		if n, err := strconv.ParseInt(stamp, 10, 64); err == nil && strings.Contains(line, text) {
			times = append(times, time.Unix(0, n))
		}
	}
	return times
}
