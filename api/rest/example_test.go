package rest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"

	"cube/api"
	"cube/api/rest"
)

// This deploys a service and waits until it runs. For a container, set Image instead of Driver, Command and Args.
func Example() {
	ctx := context.Background()
	client, err := rest.FromEnvironment()
	if err != nil {
		log.Panic(err)
	}
	task := &api.Task{Name: "idle", Driver: "raw_exec", Command: "/bin/sleep", Args: []string{"600"}}
	job := &api.Job{Name: "idle", Tasks: []*api.Task{task}}
	registered, err := client.RegisterJobs(ctx, api.Submission{Job: job}, api.WriteMeta{})
	if err != nil {
		log.Panic(err)
	}
	if err := client.Wait(ctx, registered.Jobs...); err != nil {
		log.Panic(err)
	}
	status, _, err := client.Job(ctx, client.Name("idle"), api.Query{})
	if err != nil {
		log.Panic(err)
	}
	fmt.Println(status.Readiness.Summary)
	// Output: job "idle" version 1: 1 of 1 instances running
}

func ExampleConnect() {
	client, err := rest.Connect(os.Getenv("CUBE_ADDR"), os.Getenv("CUBE_TOKEN"))
	if err != nil {
		log.Panic(err)
	}
	_, _, err = client.Job(context.Background(), "shop:missing", api.Query{})
	fmt.Println(api.CodeOf(err))
	// Output: not_found
}

// This submits a task file, runs it once, and prints what the run has printed.
func ExampleClient_DispatchJob() {
	const file = `job "greet" {
	  type = "batch"
	  parameterized {}
	  task "greet" {
	    driver  = "raw_exec"
	    command = "/bin/echo"
	    args    = ["hello"]
	  }
	}`
	ctx := context.Background()
	client, err := rest.FromEnvironment()
	if err != nil {
		log.Panic(err)
	}
	if _, err := client.RegisterJobs(ctx, api.Submission{Source: file}, api.WriteMeta{}); err != nil {
		log.Panic(err)
	}
	run, err := client.DispatchJob(ctx, client.Name("greet"), api.DispatchRequest{}, api.WriteMeta{})
	if err != nil {
		log.Panic(err)
	}
	if err := client.Wait(ctx, run.Jobs...); err != nil {
		log.Panic(err)
	}
	instances, _, err := client.JobAllocations(ctx, run.Jobs[0].Name, api.Query{})
	if err != nil {
		log.Panic(err)
	}
	output, err := client.Logs(ctx, instances[0].ID, api.LogRequest{Tail: -1})
	if err != nil {
		log.Panic(err)
	}
	defer output.Close()
	io.Copy(os.Stdout, output)
	// Output: hello
}

// This job can't run, because no node has a million cores.
func ExampleClient_Wait() {
	ctx := context.Background()
	client, err := rest.FromEnvironment()
	if err != nil {
		log.Panic(err)
	}
	task := &api.Task{Name: "huge", Image: "nginx:1.28", Resources: api.Resources{CPU: 1e9}}
	job := &api.Job{Name: "huge", Tasks: []*api.Task{task}}
	registered, err := client.RegisterJobs(ctx, api.Submission{Job: job}, api.WriteMeta{})
	if err != nil {
		log.Panic(err)
	}
	err = client.Wait(ctx, registered.Jobs...)
	if failure, ok := errors.AsType[*rest.WaitError](err); ok && errors.Is(err, rest.ErrFailed) {
		fmt.Println(failure.Summary)
	}
	// Output: job "huge" version 1 was submitted, but 0 of 1 instances are running
}
