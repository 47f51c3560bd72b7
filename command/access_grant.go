package command

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

func newAccessGrant(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var r api.GrantRequest
	return &cli.Command{
		Meta: m, Name: "access grant", Args: "<who> <role>", Min: 2, Max: 2,
		Synopsis: "Grant a role to a user",
		Description: `
Grants a role to a person (alice), a token (token:ci) or a server's local user (unix:bob). A local user only has the
role on the server that you run the command on. To choose another server, use unix:bob@<server>.

With single sign-on, name a provider and claims (work:groups=dev). Everybody whose ID token has all of the claims gets
the role when they next sign in.

A viewer can see jobs and their logs. The ci role can see and run jobs. A developer can do both, and can also run
commands in instances and set secrets. An operator can also use raw_exec and host volumes, manage nodes and read the
audit log. An admin can do everything. In a namespace with host access, only these two can change or enter anything.

Granting the same role again replaces its expiry time.`,
		Example: `
$ cube access grant unix:bob viewer
$ cube access grant alice developer -namespace shop -for 8h
$ cube access grant work:groups=dev developer -namespace shop`,
		Flags: func(f *flag.FlagSet) {
			declareGrantNamespace(f, &r.Namespace, roleNamespaceUsage)
			f.Var((*cli.LifetimeFlag)(&r.For), "for", "Revoke the role after this `duration`, such as 8h or 30d.")
			read.DeclareData(f)
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			r.Who, r.Role = args[0], api.AccessRole(args[1])
			r.Namespace = roleNamespace(s, r.Namespace)
			if err := read.Check(); err != nil {
				return err
			}
			if err := r.Check(); err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			g, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Grant, error) {
				return cluster.GrantRole(ctx, r, w)
			})
			if err != nil {
				return cli.Failed(err, "granting the role")
			}
			show.LockOutNote(ctx, s, cluster, r.Role, r.Namespace)
			if done, err := read.Emit(s, g); done {
				return err
			}
			s.Print(cli.Printable(fmt.Sprintf("Granted %s the role %s", g.Who, grantText(s, *g))) + "\n")
			return nil
		},
	}
}

const roleNamespaceUsage = "Limit the role to this `namespace`. Default: the " + cli.NamespaceVariable +
	" environment variable, or all namespaces if it is not set."

// roleNamespace returns the namespace for a new role. Revocations don't call this function, because a stray
// CUBE_NAMESPACE could cause them to miss a role.
func roleNamespace(s *cli.Session, flagValue string) string {
	return cmp.Or(flagValue, s.Getenv(cli.NamespaceVariable))
}

// declareGrantNamespace declares the -namespace flag for grants. It rejects an empty value, so that an unset shell
// variable can't select all namespaces.
func declareGrantNamespace(f *flag.FlagSet, namespace *string, usage string) {
	f.Func("namespace", usage, func(value string) error {
		*namespace = value
		if value == "" {
			return errors.New("must not be empty")
		}
		return nil
	})
}

func grantText(s *cli.Session, g api.Grant) string {
	if g.Expires.IsZero() {
		return g.Summary()
	}
	return g.Summary() + " until " + g.Expires.In(s.Now().Location()).Format(time.DateTime)
}
