// Package load submits jobs through the cluster's HTTP API, just as a user would, and watches the jobs with blocking
// queries.
package load

import (
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"crypto/rand"

	"cube/api"
	"cube/api/rest"
)

// Job is a job with one task. The fake driver runs it until it is stopped.
type Job struct {
	Name      string
	Count     int
	CPU       float64 // cores per instance
	Memory    int64   // MiB per instance
	Class     string  // required node meta.class; empty matches any node
	Scheduler string  // if empty, the server default is used
	Port      bool    // the task has a dynamic port
	Route     bool    // the port has a route
}

// Service returns the name of the job's service.
func (j Job) Service() string { return api.ServiceName(j.Name, j.Name) }

// Source returns the job's task file. For realism, it includes a constraint on a node attribute and, if Class is set,
// another on node metadata.
func (j Job) Source() string {
	var b strings.Builder
	fmt.Fprintf(&b, "task %q {\n  driver = \"fake\"\n  image  = \"none\"\n  count  = %d\n", j.Name, j.Count)
	if j.Scheduler != "" {
		fmt.Fprintf(&b, "  scheduler = %q\n", j.Scheduler)
	}
	fmt.Fprintf(&b, "  resources {\n    cpu    = %v\n    memory = %d\n  }\n", j.CPU, j.Memory)
	fmt.Fprintf(&b, "  constraint {\n    attribute = \"attr.kernel.name\"\n    value     = \"linux\"\n  }\n")
	if j.Class != "" {
		fmt.Fprintf(&b, "  constraint {\n    attribute = \"meta.class\"\n    value     = %q\n  }\n", j.Class)
	}
	if j.Port {
		b.WriteString("  port \"http\" { at = 80 }\n")
	}
	if j.Route {
		fmt.Fprintf(&b, "  route \"%s.example.com\" { tls = \"off\" }\n", j.Name)
	}
	b.WriteString("}\n")
	return b.String()
}

// Progress records when a job reached each step, as seen by its submitter. Times are zero until the step is reached.
type Progress struct {
	Submitted time.Time // when the request was sent
	Accepted  time.Time // when the response was received
	Placed    time.Time // when the last instance was placed
	Running   time.Time // when all instances were first seen running
}

// Submit submits the jobs with bounded concurrency and blocks until all are accepted. The first callback runs before
// each request and the second runs after it. Both receive the job's index and must be safe for concurrent use.
func Submit(ctx context.Context, to *rest.Client, jobs []Job, concurrency int, submitted,
	accepted func(i int, at time.Time)) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(concurrency)
	for i, j := range jobs {
		if ctx.Err() != nil {
			break
		}
		g.Go(func() error {
			submitted(i, time.Now())
			if err := register(ctx, to, j); err != nil {
				return fmt.Errorf("failed to submit %s: %w", j.Name, err)
			}
			accepted(i, time.Now())
			return nil
		})
	}
	return g.Wait()
}

// retryDelay is the delay before a failed submission is retried, for example during an election.
const retryDelay = 100 * time.Millisecond

// register submits a job, retrying on temporary errors.
func register(ctx context.Context, to *rest.Client, j Job) error {
	return retry(ctx, func(w api.WriteMeta) error {
		_, err := to.RegisterJobs(ctx, api.Submission{Source: j.Source(), FileName: j.Name + ".hcl"}, w)
		return err
	})
}

// retry repeats a write after temporary errors, as the CLI does. Its request ID makes that safe.
func retry(ctx context.Context, write func(api.WriteMeta) error) error {
	for w := (api.WriteMeta{RequestID: rand.Text()}); ; {
		err := write(w)
		if err == nil || !isRetryable(err) {
			return err
		}
		timer := time.NewTimer(retryDelay)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return err
		}
	}
}

// isRetryable reports whether an error is temporary.
func isRetryable(err error) bool {
	switch api.CodeOf(err) {
	case api.CodeNoLeader, api.CodeNotLeader, api.CodeUnavailable, api.CodeBusy, api.CodeUnknown:
		return true
	}
	return false
}
