package cli

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"strings"
	"time"

	"github.com/posener/complete"

	"cube/api"
)

// completionTimeout is the timeout for API requests made during tab completion.
const completionTimeout = time.Second

// AutocompleteFlags returns the command's flags and the completions for their values.
func (c *Command) AutocompleteFlags() complete.Flags {
	flags := complete.Flags{}
	c.flagSet(new(GeneralFlags)).VisitAll(func(f *flag.Flag) {
		switch {
		case isBool(f):
			flags["-"+f.Name] = complete.PredictNothing
		case f.Name == "var-file", f.Name == "allow-read", f.Name == "config", f.Name == "payload":
			flags["-"+f.Name] = complete.PredictFiles("*")
		case f.Name == "data-dir":
			flags["-"+f.Name] = complete.PredictDirs("*")
		case f.Name == "namespace":
			flags["-"+f.Name] = PredictNamespaces(c.Meta)
		case f.Name == "alloc":
			flags["-"+f.Name] = PredictAllocations(c.Meta)
		case f.Name == "eval":
			flags["-"+f.Name] = predictEvaluations(c.Meta)
		case f.Name == "only":
			flags["-"+f.Name] = complete.PredictSet(string(api.RoleClient), string(api.RoleServer))
		case f.Name == "log-level":
			flags["-"+f.Name] = complete.PredictSet("trace", "debug", "info", "warn", "error")
		default:
			flags["-"+f.Name] = complete.PredictAnything
		}
	})
	return flags
}

// AutocompleteArgs returns the completions for the command's arguments.
func (c *Command) AutocompleteArgs() complete.Predictor {
	if c.Predict == nil {
		return complete.PredictNothing
	}
	return c.Predict(c.Meta)
}

// PredictTaskFiles completes the names of local .hcl files.
func PredictTaskFiles(*Meta) complete.Predictor { return complete.PredictFiles("*.hcl") }

// PredictFiles completes the names of local files.
func PredictFiles(*Meta) complete.Predictor { return complete.PredictFiles("*") }

// predictNames returns a predictor that queries the agent for matching names. Errors are ignored, because printing them
// would garble the command line.
func predictNames[T any](m *Meta, list func(context.Context, api.Cluster, api.Query) ([]T, error),
	name func(T) string) complete.Predictor {
	return complete.PredictFunc(func(a complete.Args) []string {
		cluster, err := m.Connect(m.Getenv("CUBE_ADDR"))
		if err != nil {
			return nil
		}
		ctx, cancel := context.WithTimeout(m.Context, completionTimeout)
		defer cancel()
		rows, err := list(ctx, cluster, api.Query{Stale: true, Prefix: a.Last})
		if err != nil {
			return nil
		}
		names := make([]string, 0, len(rows))
		for _, r := range rows {
			names = append(names, name(r))
		}
		return names
	})
}

// PredictJobs completes job names. Jobs in the selected namespace don't need a prefix.
func PredictJobs(m *Meta) complete.Predictor {
	all := predictNames(m, func(ctx context.Context, c api.Cluster, q api.Query) ([]*api.JobSummary, error) {
		rows, _, err := c.ListJobs(ctx, api.Query{Stale: q.Stale})
		return rows, err
	}, func(j *api.JobSummary) string { return j.Name })
	return complete.PredictFunc(func(a complete.Args) (names []string) {
		selected := typedNamespace(m, a.Completed)
		prefixed := strings.Contains(a.Last, ":")
		for _, job := range all.Predict(a) {
			namespace, name := api.SplitName(job)
			if prefixed || namespace != selected {
				name = namespace + ":" + name
			}
			if !strings.HasPrefix(name, a.Last) {
				continue
			}
			if prefixed && m.Getenv("COMP_TYPE") != "" {
				// Bash only replaces the text after the colon, but the completion library would discard a match that
				// contains only that part.
				fmt.Fprintln(m.Stdout, api.ShortName(name))
			} else {
				names = append(names, name)
			}
		}
		return names
	})
}

// typedNamespace returns the namespace selected by a partially typed command line.
func typedNamespace(m *Meta, words []string) string {
	line := strings.Join(words, " ")
	words = strings.Fields(strings.ReplaceAll(line, "=", " ")) // -namespace=x becomes two words
	for i := len(words) - 1; i > 0; i-- {
		if words[i-1] == "-namespace" || words[i-1] == "--namespace" {
			return words[i]
		}
	}
	return cmp.Or(m.Getenv(NamespaceVariable), api.DefaultNamespace)
}

// PredictNamespaces completes the names of namespaces.
func PredictNamespaces(m *Meta) complete.Predictor {
	return predictNames(m, func(ctx context.Context, c api.Cluster, q api.Query) ([]*api.Namespace, error) {
		rows, _, err := c.ListNamespaces(ctx, q)
		return rows, err
	}, func(n *api.Namespace) string { return n.Name })
}

// PredictRoutes completes the names of routes.
func PredictRoutes(m *Meta) complete.Predictor {
	return predictNames(m, func(ctx context.Context, c api.Cluster, q api.Query) ([]*api.RouteView, error) {
		rows, _, err := c.ListRoutes(ctx, q)
		return rows, err
	}, func(v *api.RouteView) string { return v.Name })
}

// PredictNodes completes node names. Once the user has typed a prefix, it also completes node IDs.
func PredictNodes(m *Meta) complete.Predictor {
	list := func(ctx context.Context, c api.Cluster, q api.Query) ([]*api.NodeView, error) {
		rows, _, err := c.ListNodes(ctx, api.Query{Stale: q.Stale})
		return rows, err
	}
	names := predictNames(m, list, func(n *api.NodeView) string { return n.Name })
	ids := predictNames(m, list, func(n *api.NodeView) string { return n.ID })
	return complete.PredictFunc(func(a complete.Args) []string {
		if a.Last == "" {
			return names.Predict(a)
		}
		return append(names.Predict(a), ids.Predict(a)...) // Return both lists and let the shell filter them by prefix.
	})
}

// PredictMachines completes the names of nodes and servers.
func PredictMachines(m *Meta) complete.Predictor {
	return complete.PredictOr(PredictNodes(m), predictPeers(m))
}

func predictPeers(m *Meta) complete.Predictor {
	return predictNames(m, func(ctx context.Context, c api.Cluster, _ api.Query) ([]api.RaftPeer, error) {
		return c.RaftPeers(ctx)
	}, func(p api.RaftPeer) string { return p.Name })
}

// PredictAllocations completes allocation IDs.
func PredictAllocations(m *Meta) complete.Predictor {
	return predictNames(m, func(ctx context.Context, c api.Cluster, q api.Query) ([]*api.Allocation, error) {
		q.Limit = api.MaxPageSize
		rows, _, err := c.ListAllocations(ctx, q)
		return rows, err
	}, func(a *api.Allocation) string { return a.ID })
}

func predictEvaluations(m *Meta) complete.Predictor {
	return predictNames(m, func(ctx context.Context, c api.Cluster, q api.Query) ([]*api.EvaluationView, error) {
		rows, _, err := c.ListEvaluations(ctx, q)
		return rows, err
	}, func(e *api.EvaluationView) string { return e.ID })
}

// PredictVolumes completes the names of volumes.
func PredictVolumes(m *Meta) complete.Predictor {
	return predictNames(m, func(ctx context.Context, c api.Cluster, q api.Query) ([]*api.VolumeView, error) {
		rows, _, err := c.ListVolumes(ctx, q)
		return rows, err
	}, func(v *api.VolumeView) string { return v.Name })
}

// PredictCertificates completes the names of certificates.
func PredictCertificates(m *Meta) complete.Predictor {
	return predictNames(m, func(ctx context.Context, c api.Cluster, q api.Query) ([]*api.Certificate, error) {
		rows, _, err := c.ListCertificates(ctx, q)
		return rows, err
	}, func(c *api.Certificate) string { return c.Name })
}

// PredictSecrets completes the names of secrets.
func PredictSecrets(m *Meta) complete.Predictor {
	return predictNames(m, func(ctx context.Context, c api.Cluster, q api.Query) ([]*api.Secret, error) {
		rows, _, err := c.ListSecrets(ctx, q)
		return rows, err
	}, func(c *api.Secret) string { return c.Name })
}
