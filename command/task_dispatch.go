package command

import (
	"context"
	"errors"
	"flag"
	"io"
	"math"

	"cube/api"
	"cube/command/cli"
	"cube/command/wait"
)

// dispatchFlags holds the flags for 'cube task dispatch'.
type dispatchFlags struct {
	follow  wait.RunFlags
	meta    cli.KeyValues
	payload string // path, "-" for standard input, or "" for none
	request api.DispatchRequest
}

func newTaskDispatch(m *cli.Meta) *cli.Command {
	var o dispatchFlags
	return &cli.Command{
		Meta: m, Name: "task dispatch", Args: "<name>", Min: 1, Max: 1, Predict: cli.PredictJobs, ReadsInput: true,
		JobArg: true, Scope: cli.ChangesJob,
		Synopsis: "Run a parameterized or periodic job now",
		Description: `
Runs a parameterized job with a payload and metadata, or runs a periodic job now, in addition to its schedule. Each
run is a separate job. Its instances can read the payload from the file set in dispatch_payload, and the metadata from
CUBE_META_<key>.

Waits for the job to finish, with no timeout by default. If you press Ctrl-C, the command detaches and the job keeps
running.

Use -id to make the request idempotent. If a job was already dispatched with that ID, the command waits for that job
instead of starting a new one. If the payload or the metadata is different, the request is rejected.

Exit codes: 0 if the job completed, 1 if it was not started, 2 if it failed, was stopped or did not finish in time.`,
		Example: `
$ cube task dispatch -meta size=800x600 -payload photo.json resize
$ cube task dispatch -detach -id nightly-7 backup
$ cube task dispatch -node gpu-1 -memory 8GiB -wait 5m train`,
		Flags: func(f *flag.FlagSet) {
			o.meta = cli.KeyValues{}
			f.Var(o.meta, "meta", "Metadata for the job, as `key=value`. Can be repeated.")
			f.StringVar(&o.payload, "payload", "",
				"`File` containing the payload, up to 16 KiB. Use - for standard input.")
			f.StringVar(&o.request.ID, "id", "", "Unique request `ID` used to prevent duplicate dispatches.")
			f.StringVar(&o.request.Node, "node", "", "Only run on the node with this `name` or ID.")
			f.Func("cpu", "Reserve this many `cores` instead of the task's own.", func(text string) error {
				cpu, ok := parseCoreLimit(text)
				if !ok || cpu == 0 {
					return errors.New("must be a number of cores such as 2 or 0.5")
				}
				o.request.Resources.CPU = cpu
				return nil
			})
			f.Var((*memoryFlag)(&o.request.Resources.Memory), "memory",
				"Give the task this `size` of memory instead of its own.")
			cli.DurationVar(f, &o.request.Wait, "wait", 0,
				"Fail the run if there is no room for it within this `duration`. Default: no limit.")
			f.BoolVar(&o.follow.Detach, "detach", false, "Print the job name and return immediately.")
			f.BoolVar(&o.follow.JSON, "json", false, "Print the API response as JSON and return immediately.")
			f.BoolVar(&o.follow.Verbose, "verbose", false, "Show full IDs and exact times.")
			// There is no default timeout because a dispatched job may run for days.
			o.follow.Timeout.Duration = math.MaxInt64
			f.Var(&o.follow.Timeout, "timeout",
				"Stop waiting after this `duration`, such as 90s or 10m. Default: no limit.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			request := o.request
			request.Meta = o.meta
			var err error
			request.Payload, err = readPayload(s.Stdin, o.payload)
			if err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			launched, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Registered, error) {
				return cluster.DispatchJob(ctx, args[0], request, w)
			})
			if err != nil {
				return cli.Failed(err, "dispatching %q", args[0])
			}
			return wait.ForDispatch(ctx, s, cluster, &o.follow, launched)
		},
	}
}

// readPayload reads the payload from a file. An empty path means no payload.
func readPayload(stdin io.Reader, path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	in := stdin
	if path != "-" {
		f, err := cli.OpenFile(path)
		if err != nil {
			return nil, cli.Failed(err, "reading %q", path)
		}
		defer f.Close()
		in = f
	}
	b, err := io.ReadAll(io.LimitReader(in, api.MaxPayload+1))
	if err != nil {
		return nil, cli.Failed(cli.PlainPathError(err), "reading %q", path)
	}
	if len(b) > api.MaxPayload {
		return nil,
			cli.Failed(errors.New("the payload is too large: the limit is 16 KiB. Store it where the task can download it, and pass its URL instead"), "reading %q", path)
	}
	return b, nil
}
