package compose

import (
	"fmt"
	"testing"

	"cube/jobspec"
)

func TestPullPolicy(t *testing.T) {
	for policy, want := range map[string]string{"if_not_present": "missing", "never": "never", "build": "never"} {
		t.Run(policy, func(t *testing.T) {
			enter(t, "-- compose.yaml --\nservices: {web: {image: x, pull_policy: "+policy+"}}")
			job, err := translate(t)
			if err != nil {
				t.Fatal(err)
			}
			file, err := jobspec.Parse(job.HCL, "cube.hcl", nil)
			if err != nil {
				t.Fatal(err)
			}
			if got := file.Jobs[0].Tasks[0].Pull; got != want {
				t.Errorf("got the policy %q, want %q", got, want)
			}
		})
	}
}

func TestPullAlwaysRunsThePublishedImageBesideABuild(t *testing.T) {
	enter(t, `-- Dockerfile --
-- compose.yaml --
services:
  app: {build: ., image: "shop:7", pull_policy: always}
  worker: {build: ., image: "shop:7"}`)
	job, err := translate(t)
	if err != nil {
		t.Fatal(err)
	}
	shop := jobspec.Outline(job.HCL, "cube.hcl", nil)[0]
	if app, worker := shop.Task("app").Image, shop.Task("worker").Image; app != "shop:7" || worker == app {
		t.Errorf("app runs %s and worker %s, want only the worker to be built", app, worker)
	}
}

func TestDockerfileUsesAnImageOfTheProject(t *testing.T) {
	const project = `-- .env --
BASE=acme/base:2
-- lib/Dockerfile --
-- compose.yaml --
services:
  app: {image: nginx, build: {context: ., target: final, args: [BASE]}}
  base: {image: "acme/base:2", build: lib}
  my_tools: {build: lib}
  pulled: {image: pulled, build: lib, pull_policy: always}
-- Dockerfile --
`
	const base, tools = "[{base acme/base:2}]", "[{my-tools shop-my_tools:latest}]"
	for dockerfile, want := range map[string]string{
		"FROM docker.io/acme/base:2 AS final":                     base,
		"ARG BASE=alpine\nFROM $BASE AS final":                    base,
		"FROM a AS final\nCOPY --from=shop-my_tools /a /a":        tools,
		"FROM a AS final\nRUN --mount=from=shop-my_tools,dst=/ a": tools,
		"FROM acme/base:1 AS final":                               "[]",
		"FROM nginx AS final":                                     "[]",
		"FROM pulled AS final":                                    "[]",
		"FROM a AS shop-my_tools\nFROM shop-my_tools AS final":    "[]",
		"FROM a AS final\nFROM acme/base:2":                       "[]",
	} {
		enter(t, project+dockerfile)
		job, err := translate(t)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(job.Bases["app"]); got != want {
			t.Errorf("%q uses %s, want %s", dockerfile, got, want)
		}
	}
}
