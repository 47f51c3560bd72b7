package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"strconv"
	"strings"

	"cube/api"
	"cube/command/cli"
)

func newNamespaceSet(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var change api.Quota
	return &cli.Command{
		Meta: m, Name: "namespace set", Args: "<namespace>", Min: 1, Max: 1, Predict: cli.PredictNamespaces,
		Synopsis: "Set or remove a namespace's quota",
		Description: `
Limits the total resources that a namespace's instances can reserve. Instances that would exceed a limit wait until
there is enough quota. Lowering a limit does not stop running instances.

Limits that you don't specify stay the same. To remove a limit, set it to 'none'.

-stored limits the size of the job versions and secrets that the servers store for the namespace. It is 64MiB by
default, and 1GiB for the default namespace.

-hosts limits which host names the namespace's routes can use, and reserves them for it. *.example.com stands for all
names below example.com. Use 'any' to remove the list, or 'none' to allow no routes. Running jobs keep their routes.

-previews reserves the namespace for 'cube task run -preview'. Its previews share its grants, secrets and quota. Point
all names below the -preview-domain at the cluster.`,
		Example: `
$ cube namespace set shop -cpu 20 -memory 64GiB -instances 200
$ cube namespace set shop -cpu none
$ cube namespace set review -previews 10 -preview-domain pr.example.com
$ cube namespace set shop -hosts 'shop.example.com,*.shop.example.com'`,
		Flags: func(f *flag.FlagSet) {
			f.Func("cpu", "Maximum number of `cores`, or 'none'.",
				limitFlag(&change.CPU, parseCoreLimit, "a number of cores such as 20 or 0.5"))
			f.Func("memory", "Maximum memory `size`, such as 64GiB, or 'none'.",
				limitFlag(&change.Memory, parseMemoryLimit, "a size in MiB, GiB or TiB such as 64GiB"))
			f.Func("instances", "Maximum `number` of instances, or 'none'.",
				limitFlag(&change.Instances, parseInstanceLimit, "a whole number such as 200"))
			f.Func("stored", "Maximum `size` of the stored jobs and secrets, or 'default'.", storedFlag(&change.Stored))
			f.Func("hosts", "Comma-separated host `names` that routes can use, 'any' or 'none'.",
				hostsFlag(&change.Hosts))
			f.Func("previews", "Maximum `number` of previews, or 'none' to allow jobs instead.",
				limitFlag(&change.Previews, parseInstanceLimit, "a whole number such as 10"))
			f.Func("preview-domain", "The `domain` below which previews get their hosts.", func(text string) error {
				return cli.NonEmpty(&change.PreviewDomain)(api.CanonicalHost(text))
			})
			read.DeclareData(f)
		},
		Run: cli.ReadAndShow(&read, "setting the quota for %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (*api.Namespace, error) {
				if change == (api.Quota{}) {
					return nil, errors.New("at least one of -cpu, -memory, -instances, -stored, -hosts or -previews is required")
				}
				return cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Namespace, error) {
					return c.SetQuota(ctx, args[0], change, w)
				})
			}, func(s *cli.Session, f cli.Format, n *api.Namespace) {
				n.Blocked = nil // The scheduler hasn't seen the new limits yet.
				printNamespace(s, f, n)
			}),
	}
}

func hostsFlag(to **[]string) func(string) error {
	return func(text string) error {
		hosts := []string{}
		if *to != nil {
			hosts = **to
		}
		switch text {
		case "none":
		case "any":
			hosts = append(hosts, api.AnyHost)
		default:
			for host := range strings.SplitSeq(text, ",") {
				hosts = append(hosts, api.CanonicalHost(strings.TrimSpace(host)))
			}
		}
		*to = &hosts
		return nil
	}
}

func storedFlag(to **int64) func(string) error {
	return func(text string) error {
		n, ok := parseMemoryLimit(text)
		if text == "default" {
			n = api.Unlimited
		} else if !ok {
			return errors.New("must be a size in MiB or GiB such as 256MiB, or default")
		}
		*to = &n
		return nil
	}
}

func limitFlag(to **int64, parse func(string) (int64, bool), expected string) func(string) error {
	return func(text string) error {
		n, ok := parse(text)
		if text == "none" {
			n = api.Unlimited
		} else if !ok {
			return fmt.Errorf("must be %s, or none to remove the limit", expected)
		}
		*to = &n
		return nil
	}
}

func parseCoreLimit(text string) (milli int64, ok bool) {
	cores, err := strconv.ParseFloat(text, 64)
	inRange := cores >= 0.001 && cores <= math.MaxInt32
	return int64(math.Round(cores * 1000)), err == nil && (cores == 0 || inRange)
}

// parseMemoryLimit parses a memory quota. It rejects sizes below 1 MiB, which usually mean that the unit is missing.
func parseMemoryLimit(text string) (mib int64, ok bool) {
	size, err := api.ParseBytes(text)
	return size >> 20, err == nil && (size == 0 || size >= 1<<20)
}

func parseInstanceLimit(text string) (n int64, ok bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil && n >= 0
}
