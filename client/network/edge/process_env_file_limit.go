package edge

import (
	"os"

	"golang.org/x/sys/unix"
)

// runtimeEnv returns the environment variables that the process inherits. All others are dropped because they may
// contain tokens and invitations.
func runtimeEnv() []string {
	env := []string{} // nil would make the process inherit all variables
	for _, name := range []string{"GOGC", "GOMAXPROCS", "GOMEMLIMIT", "GODEBUG", "TZ"} {
		if value, ok := os.LookupEnv(name); ok {
			env = append(env, name+"="+value)
		}
	}
	return env
}

// raiseFileLimit raises the process's file descriptor limit to the kernel's default maximum, since each proxied
// connection needs at least two. If the agent lacks permission, the process keeps the agent's hard limit.
func raiseFileLimit(pid int) {
	const wanted = 1 << 20
	var limit unix.Rlimit
	if unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &limit) == nil && limit.Max < wanted {
		_ = unix.Prlimit(pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: wanted, Max: wanted}, nil)
	}
}
