package command

import (
	"context"
	"strings"
	"testing"

	"github.com/posener/complete"

	"cube/api"
	"cube/command/cli"
)

func TestJobArgumentNamespace(t *testing.T) {
	for _, c := range []struct{ env, line, want string }{
		{"", "web", "=web"},
		{"", "default:web/db", "=web/db"},
		{"shop", "web/db", "=shop:web/db"},
		{"shop", "blog:web", "=blog:web"},
		{"shop", "default:web", "=web"},
		{"shop", "-namespace default web", "=web"},
		{"Shop", "web -namespace blog", "=blog:web"},
		{"", "-namespace shop blog:web", `"web" is in namespace blog, but -namespace is set to shop`},
		{"", "-namespace= web", "must not be empty"},
		{"Shop", "web", `CUBE_NAMESPACE "Shop" must contain only`},
		{"", "default:shop:web", "must have the form"},
	} {
		p := newTerminal(t, nil)
		p.env[cli.NamespaceVariable] = c.env
		echo := cli.Command{Meta: p.meta, Max: 1, JobArg: true}
		echo.Run = func(_ context.Context, s *cli.Session, args []string) error {
			s.Print("=" + args[0])
			return nil
		}
		echo.Execute(strings.Fields(c.line))
		if p.stdout.String() != c.want && !strings.Contains(p.stderr.String(), c.want) {
			t.Errorf("%+v: got %s%s", c, &p.stdout, &p.stderr)
		}
	}
}

type jobNames struct{ api.Cluster }

func (jobNames) ListJobs(context.Context, api.Query) ([]*api.JobSummary, api.ReadMeta, error) {
	return []*api.JobSummary{{Name: "shop:web"}, {Name: "wiki"}}, api.ReadMeta{}, nil
}

func TestCompleteNamespacedJobs(t *testing.T) {
	p := newTerminal(t, jobNames{})
	for line, want := range map[string]string{
		"": "shop:web wiki", "shop:": "shop:web", "default:w": "default:wiki", "-namespace shop ": "web default:wiki",
	} {
		words := strings.Split(line, " ")
		got := cli.PredictJobs(p.meta).Predict(complete.Args{Completed: words[:len(words)-1],
			Last: words[len(words)-1]})
		if strings.Join(got, " ") != want {
			t.Errorf("%q completes to %q, want %q", line, got, want)
		}
	}
	p.env["COMP_TYPE"] = "9"
	if got := cli.PredictJobs(p.meta).Predict(complete.Args{Last: "shop:w"}); got != nil ||
		p.stdout.String() != "web\n" {
		t.Errorf("bash gets %q and %q, want only the text after the colon", got, &p.stdout)
	}
}

func (jobNames) ListRoutes(context.Context, api.Query) ([]*api.RouteView, api.ReadMeta, error) {
	return nil, api.ReadMeta{}, nil
}
