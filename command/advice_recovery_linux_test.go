package command

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"cube/internal/test/tier"
)

const (
	hasPassword = `env = { P = secret("password") }`
)

// The job is in a namespace, so the suggestions only work if they include it.
func TestAdviceOnBrokenUpdate(t *testing.T) {
	for words, screen := range map[string][]string{
		"To roll back:":                nil,
		"the last stable version, run": {"cluster", "status"},
	} {
		withCluster(t, 1, func(u user) {
			u.runs(0, fakeTask("web"), "-namespace=shop")
			u.runs(2, fakeTask("web", exits3, staysFailed), "-namespace=shop")
			if screen != nil {
				u.comesToShow(words, screen...)
			}
			u.follows(words)
			u.hasNoProblems()
		})
	}
}

func (u user) hasNoProblems() {
	u.t.Helper()
	u.c.Eventually("there are no problems", time.Minute, func(context.Context) error {
		u.types(0, "cluster", "status")
		if screen := u.stdout.String(); strings.Contains(screen, "Problems") || strings.Contains(screen, "updating") {
			return errors.New(screen)
		}
		return nil
	})
}

func TestAdviceOnWaitingDeployment(t *testing.T) {
	tier.Slow(t)
	withCluster(t, 1, func(u user) {
		version := func(v string) string {
			return fakeTask("web", "count = 3", "env = { V = "+v+" }", "update { canary = 1 }")
		}
		u.runs(0, version("1"), "-namespace=shop")
		u.runs(0, version("2"), "-namespace=shop")
		u.follows("To update the rest, run")
		u.hasNoProblems()

		u.runs(0, version("3"), "-namespace=shop", "-detach")
		u.types(0, "deployment", "pause", "shop:web")
		u.runs(2, version("3"), "-namespace=shop")
		u.follows("To resume the deployment, run:")
		u.comesToShow("waiting for promotion", "cluster", "status")
		u.follows("To update the other instances, run")
		u.hasNoProblems()
	})
}

func TestAdviceOnLostNode(t *testing.T) {
	withCluster(t, 2, func(u user) {
		u.c.Clients[1].Crash()
		u.comesToShow("If the machine is gone for good, run 'cube node recover n2'", "cluster", "status")
		u.types(1, "node", "recover", "n2")
		u.complains("add -machine-is-off n2")
		u.types(0, "node", "recover", "-machine-is-off", "n2", "n2")
		u.hasNoProblems()
	})
}

func TestAdviceOnStuckDrain(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, fakeTask("web"))
		time.AfterFunc(time.Minute, u.interrupt)
		u.types(0, "node", "drain", "n1")
		u.meta.Interrupt = context.WithCancel
		u.comesToShow("Drain is stuck", "cluster", "status")
		u.comesToShow("it will be stopped", "status")
		u.follows("To cancel the drain, run")
		u.hasNoProblems()
	})
}

func TestAdviceOnMissingSecret(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(1, fakeTask("web", hasPassword), "-namespace=shop")
		u.stdin.WriteString("value")
		u.follows("To create it, run")
		u.runs(0, fakeTask("web", hasPassword), "-namespace=shop")
	})
}

func TestStopOneTask(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, "job \"app\" {\n"+fakeTask("web")+fakeTask("cache")+"}", "-namespace=shop")
		u.types(0, "task", "stop", "-namespace=shop", "app/web")
		for _, a := range u.job("shop:app").Allocations {
			if a.Phase.Terminal() != (a.Task == "web") {
				u.t.Errorf("%s is %s", a.Name, a.Phase)
			}
		}
	})
}

func TestUpdateDoesNotHideCrashLoop(t *testing.T) {
	withCluster(t, 1, func(u user) {
		u.runs(0, fakeTask("web", "count = 3"))
		u.runs(2, fakeTask("web", "count = 3", exits3, staysFailed))
		u.types(0, "task", "status", "web")
		u.shows("= degraded", "restarting")
		u.neverShows("pending")
	})
}
