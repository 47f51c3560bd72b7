package command

import (
	"context"

	"cube/command/cli"
	"cube/command/submit"
)

// findJobArgument makes a command with JobArg get its first argument from submit.FindTarget. A command that has a name
// elsewhere, such as in a flag, calls that itself.
func findJobArgument(c *cli.Command) {
	if c.DefaultsToProject && c.Scope != cli.Interrupting { // Those describe their question themselves.
		c.Description += submit.InProjectHelp + " The default is the directory's job."
	}
	run := c.Run
	c.Run = func(ctx context.Context, s *cli.Session, args []string) error {
		if len(args) == 0 {
			if !c.DefaultsToProject {
				return run(ctx, s, args)
			}
			args = []string{""}
		}
		t, err := submit.FindTarget(ctx, s, s.TypedName, c.Scope)
		if err != nil {
			return err
		}
		args[0] = t.Name
		s.InProject = t.Local
		return run(ctx, s, args)
	}
}

// findJob returns the job that a flag or a later argument names. An empty name stays empty.
func findJob(ctx context.Context, s *cli.Session, typed string) (string, error) {
	if typed == "" {
		return "", nil
	}
	t, err := submit.FindTarget(ctx, s, typed, cli.WholeJob)
	return t.Name, err
}
