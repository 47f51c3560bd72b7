package command

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"cube/api"
	"cube/command/cli"
	"cube/command/install"
	"cube/command/wait"
	"cube/internal/lib/version"
)

// installation is a run of 'cube install'.
type installation struct {
	read          cli.ReadFlags
	clients       []string
	packages      string
	yes, onlyPlan bool

	s            *cli.Session
	lastPassword string
}

func newInstall(m *cli.Meta) *cli.Command {
	var o installation
	return &cli.Command{
		Meta: m, Name: "install", Args: "<user@machine>...", Min: 1, Max: -1, Offline: true, ReadsInput: true,
		Synopsis: "Make machines a cluster, over SSH",
		Description: `
Installs Docker, restic and Cube on the machines where they are missing, joins them into one cluster, and logs you in.
The machines need Debian or Ubuntu. Name them as you would for ssh, as root or as a user who may use sudo.

One or two machines get one server, and three or more get three. Each also runs tasks and takes visitors. To add a
machine later, name it along with the others.

You can run the command again at any time. It resumes after an interruption, and leaves finished machines alone. If they
have an older version, it asks, and then upgrades one at a time. It never downgrades or removes a machine. If one
was removed, as by 'cube node recover', it offers to let it rejoin with its volumes.`,
		Example: `
$ cube install root@m1
$ cube install root@m1 root@m2 root@m3
$ cube install root@m1 -client ada@worker1`,
		Flags: func(f *flag.FlagSet) {
			f.Func("client", "Add this `machine` as a plain client, which only runs tasks. Can be repeated.",
				func(destination string) error {
					o.clients = append(o.clients, destination)
					return nil
				})
			f.StringVar(&o.packages, "package", "",
				"`Path` of Cube's package, or of a directory with packages. Default: the directory of this program.")
			f.BoolVar(&o.onlyPlan, "plan", false, "Only check the machines, and show the plan. So does -json.")
			f.BoolVar(&o.yes, "yes", false, "Upgrade machines, and let removed ones rejoin, without asking.")
			o.read.DeclareData(f)
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			o.s = s
			if err := o.run(ctx, args); err != nil {
				return cli.Failed(err, "installing")
			}
			return nil
		},
	}
}

func (o *installation) run(ctx context.Context, destinations []string) error {
	if err := o.read.Check(); err != nil {
		return err
	}
	in, err := o.installer(destinations)
	if err != nil {
		return err
	}
	defer in.Close()
	o.s.LogStep(true, "Checking %s", cli.CountOf(len(in.Machines), "machine"))
	if err := in.Plan(ctx); err != nil {
		return err
	}
	if done, err := o.read.Emit(o.s, in.Machines); done {
		return err
	}
	o.printPlan(in)
	if o.onlyPlan {
		return nil
	}
	if removed := cli.Printable(strings.Join(in.Removed(), ", ")); removed != "" {
		if err := o.confirm("resets "+removed, "Let "+removed+" rejoin?"); err != nil {
			return err
		}
		if err := in.Reset(ctx); err != nil {
			return err
		}
		o.printPlan(in)
	}
	if in.Upgrades() {
		if err := o.confirm("upgrades machines", "Upgrade them, one at a time? Tasks keep running."); err != nil {
			return err
		}
	}
	ctx, stop := o.s.Interrupt(ctx)
	defer stop()
	cluster, err := in.Apply(ctx)
	if ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	if err != nil {
		return fmt.Errorf("%w. To go on from here, run the same command again", err)
	}
	return o.finish(ctx, cluster)
}

func (o *installation) confirm(does, question string) error {
	if !o.yes && !o.s.IsTerminal() {
		return fmt.Errorf("the plan %s, so nothing was changed. To go ahead, add -yes", does)
	}
	return o.s.Confirm(o.yes, question)
}

func (o *installation) installer(destinations []string) (*install.Installer, error) {
	source := version.BuiltFrom()
	packages := &install.Packages{Path: o.packages,
		Build: install.Build{Version: o.s.Version, Commit: source.Commit, Date: source.Date.Unix()}}
	if o.packages == "" {
		program, err := os.Executable()
		if err == nil {
			program, err = filepath.EvalSymlinks(program)
		}
		if err != nil {
			return nil, fmt.Errorf("%w. Name the package with -package", err)
		}
		packages.Path = filepath.Dir(program)
	}
	in := &install.Installer{Session: o.s, Packages: packages, Password: o.askPassword, LogIn: o.logIn}
	for i, destination := range slices.Concat(destinations, o.clients) {
		in.Machines = append(in.Machines, &install.Machine{Destination: destination, Plain: i >= len(destinations)})
	}
	return in, nil
}

// askPassword implements install.PasswordFunc. Machines often share a password, but none gets another's unasked.
func (o *installation) askPassword(destination string) (string, error) {
	terminal, ok := cli.TerminalOf(o.s.Stdin)
	if !ok {
		return "", errors.New("sudo needs a password, and there is no terminal to ask for it. Run the command in one, or connect as root")
	}
	prompt := "Password for sudo on " + cli.Printable(destination)
	if o.lastPassword != "" {
		prompt += " (Enter repeats the last one)"
	}
	password, err := cli.PromptSecret(terminal, o.s.Stderr, prompt+": ")
	o.lastPassword = cmp.Or(string(password), o.lastPassword)
	return o.lastPassword, err
}

func (o *installation) printPlan(in *install.Installer) {
	t := cli.NewTable("Machine", "Plan")
	t.NoTruncate = t.Header
	for _, m := range in.Machines {
		t.Add(m.Describe(in.Packages.Build))
	}
	o.s.Print("\n" + t.Render(o.s.Style, 0) + "\n")
	for _, warning := range in.Warnings() {
		fmt.Fprintln(o.s.Stderr, "Warning: "+cli.Printable(warning))
	}
}

// logIn implements install.Installer.LogIn. It keeps a saved login that works, and makes it the latest.
func (o *installation) logIn(ctx context.Context, id, address string,
	invite func(name string) (string, error)) (api.Cluster, error) {
	if cluster, err := o.s.UseLogin(id, address); err == nil && isAdministrator(ctx, o.s, cluster) {
		return cluster, nil
	}
	invitation, err := invite(o.userName())
	if err != nil {
		return nil, err
	}
	if err := logIn(ctx, o.s, []string{net.JoinHostPort(address, "5556"), invitation}); err != nil {
		return nil, err
	}
	return o.s.UseLogin(id, address)
}

func isAdministrator(ctx context.Context, s *cli.Session, cluster api.Cluster) bool {
	me, err := cli.Retry(ctx, s, cli.ServersAway, func() (*api.CallerInfo, error) { return cluster.WhoAmI(ctx) })
	return err == nil && slices.Contains(me.Capabilities[api.AllNamespaces], api.CapOperator)
}

func (o *installation) userName() string {
	name := strings.ToLower(cmp.Or(o.s.Getenv("USER"), o.s.Getenv("USERNAME")))
	name = strings.NewReplacer(".", "-", "_", "-", " ", "-").Replace(name)
	if api.CheckName(name) != nil {
		return "admin"
	}
	return name
}

// finish spreads the services that share a node, and says what the cluster is now.
func (o *installation) finish(ctx context.Context, cluster api.Cluster) error {
	status, err := o.readStatus(ctx, cluster)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(status.Problems, func(p api.Problem) bool { return p.Kind == api.KindCrowded }) {
		started, err := cli.Write(ctx, o.s, func(ctx context.Context, w api.WriteMeta) (*api.RebalanceStatus, error) {
			return cluster.BeginRebalance(ctx, api.RebalanceRequest{}, w)
		})
		if api.CodeOf(err) == api.CodeConflict { // An interrupted run has begun it.
			started, _, err = cluster.Rebalance(ctx, api.Query{})
		}
		if err == nil && len(started.Moves) > 0 {
			err = wait.ForRebalance(ctx, o.s, cluster, started)
		}
		if err != nil {
			return err
		}
		status, err = o.readStatus(ctx, cluster)
		if err != nil {
			return err
		}
	}
	for _, p := range status.Problems {
		if p.Object == api.ProblemNode {
			fmt.Fprintf(o.s.Stderr, "Warning: %s\n", cli.Printable(p.Name+": "+p.Summary+". "+p.Hint))
		}
	}
	next := "For its problems and risks, run 'cube cluster status'."
	if status.Jobs.Total == 0 {
		next = "To deploy an app, run 'cube task init' and 'cube run' in its directory."
	}
	o.s.PrintAdvice(fmt.Sprintf("The cluster has %s and %s ready. %s", cli.CountOf(status.Healthy, "server"),
		cli.CountOf(max(status.Nodes.Ready-status.Nodes.Disconnected, 0), "node"), next))
	return nil
}

func (o *installation) readStatus(ctx context.Context, cluster api.Cluster) (*api.ClusterStatus, error) {
	return cli.Retry(ctx, o.s, cli.ServersAway, func() (*api.ClusterStatus, error) {
		status, _, err := cluster.ClusterStatus(ctx, api.Query{})
		return status, err
	})
}
