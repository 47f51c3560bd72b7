package containers

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"cube/internal/tools/bench/result"
)

// projectScript writes a project in which two services stand for databases, which the others depend on. The last two
// publish a port.
const projectScript = `mkdir -p project; exec >project/compose.yaml; echo services:
	for i in $(seq $COUNT); do
		echo "  s$i:"; echo "    image: $IMAGE"; echo "    restart: always"
		[ $i -le 2 ] || echo "    depends_on: [s1, s2]"
		[ $i -le $((COUNT - 2)) ] || echo "    ports: ['$((8000 + i)):8080']"
	done`

// Compose starts a project of cfg.Instances services by turns with Cube and with the program compose, on one machine.
// It needs root, and must be called inside the module's tree.
func Compose(ctx context.Context, cfg Config, compose string) (*result.Result, error) {
	compose, err := filepath.Abs(compose)
	if err != nil {
		return nil, err
	}
	return withPrograms(ctx, cfg, func(ctx context.Context, cfg Config, program, hello string) (*result.Result, error) {
		t := trial{system: system{name: "Cube and Compose", program: program}, cfg: cfg, result: result.New("compose")}
		t.result.Set("services", cfg.Instances)
		t.result.Note("Each time is the median of five turns, from the start of the command until all processes run")
		return t.result, t.run(ctx, hello, t.prepareProject, func(ctx context.Context) error {
			return t.compareProjects(ctx, compose)
		})
	})
}

func (t *trial) prepareProject(ctx context.Context) error {
	m := t.machines[0]
	if err := m.Daemon("agent", cube(t.program).agent); err != nil {
		return err
	}
	_, _, err := m.Sh(ctx, `ready() { "$PROGRAM" node status | grep -q ' ready'; }; retry ready; `+projectScript)
	return err
}

func (t *trial) compareProjects(ctx context.Context, compose string) error {
	const turns = 5
	ways := []struct {
		name, up, down string
		seconds        []float64
	}{
		{name: "Compose", up: fmt.Sprintf("%q up -d", compose), down: fmt.Sprintf("%q down", compose)},
		{name: "Cube", up: `"$PROGRAM" run`, down: `"$PROGRAM" task stop project`},
	}
	for turn := range turns * len(ways) {
		w := &ways[turn%len(ways)]
		if err := sleep(ctx, settleTime); err != nil {
			return err
		}
		if left := running(t.machines...); left > 0 {
			return fmt.Errorf("%d services of the last turn still run", left)
		}
		took, err := t.timeStart(ctx, "cd project; "+w.up)
		if err != nil {
			return err
		}
		t.cfg.Progress("%s: %s", w.name, took.Round(time.Millisecond))
		w.seconds = append(w.seconds, took.Seconds())
		if _, _, err := t.machines[0].Sh(ctx, "cd project; "+w.down); err != nil {
			return err
		}
	}
	for _, w := range ways {
		slices.Sort(w.seconds)
		t.result.Add(w.name, w.seconds[turns/2], "s")
	}
	t.result.Add("Cube / Compose", ways[1].seconds[turns/2]/ways[0].seconds[turns/2], "")
	return nil
}
