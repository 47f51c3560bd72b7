package wording

import (
	"fmt"

	"cube/api"
)

// OlderCommit warns that a run goes back to an ancestor of the commit that a job runs.
func OlderCommit(job string, older, running *api.Commit) api.Problem {
	return JobWarning(job, fmt.Sprintf("commit %.7s is older than commit %.7s, which job %q runs, so deploying it undoes the commits since", older.Hash, running.Hash, job),
		fmt.Sprintf("To see them, run 'git log %.12s..%.12s'.", older.Hash, running.Hash))
}
