package command

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"cube/api"
)

func newAccessGrant(m *Meta) *command {
	var read readFlags
	var r api.GrantRequest
	return &command{
		meta: m, name: "access grant", args: "<who> <role>", min: 2, max: 2,
		synopsis: "Grant a role to a user",
		description: `
Grants a role to a person (alice), a token (token:ci) or a server's local user (unix:bob). A local user only has the
role on the server that you run the command on. To choose another server, use unix:bob@<server>.

With single sign-on, name a provider and claims (work:groups=dev). Everybody whose ID token has all of the claims gets
the role when they next sign in.

A viewer can see jobs and their logs. The ci role can see and run jobs. A developer can do both, and can also run
commands in instances and set secrets. An operator can also use raw_exec and host volumes, manage nodes and read the
audit log. An admin can do everything. In a namespace with host access, only these two can change or enter anything.

Granting the same role again replaces its expiry time.`,
		example: `
$ cube access grant unix:bob viewer
$ cube access grant alice developer -namespace shop -for 8h
$ cube access grant work:groups=dev developer -namespace shop`,
		flags: func(f *flag.FlagSet) {
			declareGrantNamespace(f, &r.Namespace, roleNamespaceUsage)
			f.Var((*lifetimeFlag)(&r.For), "for", "Revoke the role after this `duration`, such as 8h or 30d.")
			read.declareData(f)
		},
		run: func(ctx context.Context, s *session, args []string) error {
			r.Who, r.Role = args[0], api.AccessRole(args[1])
			r.Namespace = roleNamespace(s, r.Namespace)
			if err := read.check(); err != nil {
				return err
			}
			if err := r.Check(); err != nil {
				return err
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			g, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Grant, error) {
				return cluster.GrantRole(ctx, r, w)
			})
			if err != nil {
				return failed(err, "granting the role")
			}
			noteLockOut(ctx, s, cluster, r.Role, r.Namespace)
			if done, err := read.emit(s, g); done {
				return err
			}
			s.print(printable(fmt.Sprintf("Granted %s the role %s", g.Who, grantText(s, *g))) + "\n")
			return nil
		},
	}
}

const roleNamespaceUsage = "Limit the role to this `namespace`. Default: the " + namespaceVariable +
	" environment variable, or all namespaces if it is not set."

// roleNamespace returns the namespace for a new role. Revocations don't call this function, because a stray
// CUBE_NAMESPACE could cause them to miss a role.
func roleNamespace(s *session, flagValue string) string {
	return cmp.Or(flagValue, s.Getenv(namespaceVariable))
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

func grantText(s *session, g api.Grant) string {
	if g.Expires.IsZero() {
		return g.Summary()
	}
	return g.Summary() + " until " + g.Expires.In(s.Now().Location()).Format(time.DateTime)
}
