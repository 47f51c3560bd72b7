package api

import "slices"

// The files of a task with an api block. The variables CUBE_TOKEN_FILE and CUBE_CACERT have their paths.
const (
	TokenFile           = SecretsDirectory + "/cube/token"
	RootCertificateFile = SecretsDirectory + "/cube/root.pem"
)

// TaskAPI gives the main container of each instance a token for the job's namespace. The token ends when the instance
// is told to stop. It is replaced when somebody who could have copied it loses their access.
type TaskAPI struct {
	Role AccessRole // required; viewer or ci
	// GrantedBy is set by the servers. The token only has its role while this submitter has it too. A change replaces
	// the instances, because the previous submitter may know their tokens.
	GrantedBy Submitter `json:",omitzero"`
}

// Submitter says where the rights of a job's submitter came from. It is zero for a server's owner.
type Submitter struct {
	Subjects []string `json:",omitempty"` // of their grants, sorted
	Since    uint64   `json:",omitempty"` // the highest of their grants; a later grant is somebody else's
}

// TaskTokenPrefix begins the ID, the name and the subject of a task's token.
const TaskTokenPrefix = "task:"

// Grant returns the role that the token has in the given job.
func (a *TaskAPI) Grant(j *Job) Grant { return Grant{Role: a.Role, Namespace: j.Namespace()} }

// ExposesTokensOf reports whether the grant's holder can get at the tokens of a namespace's tasks: by entering or
// changing them, or through the files of their nodes.
func (g *Grant) ExposesTokensOf(namespace string) bool {
	return g.Allows(CapExec, namespace) || g.Allows(CapRun, namespace) || g.Role.Has(CapHost)
}

// GetsTokens reports whether any of the job's tasks has an api block.
func (j *Job) GetsTokens() bool {
	return slices.ContainsFunc(j.Tasks, func(t *Task) bool { return t.API != nil })
}

func (t *Task) validateAPI() error {
	switch {
	case t.API == nil:
		return nil
	case t.API.Role != RoleViewer && t.API.Role != RoleCI:
		return inBlock("api", errorAt("role", `role must be "viewer" to read, or "ci" to run jobs, got %.40q`, t.API.Role))
	case t.Driver == DriverQEMU:
		return inBlock("api", errorAt("", "the qemu driver cannot give a token to its guest"))
	}
	for _, file := range []string{TokenFile, RootCertificateFile} {
		if err := t.checkDestination(Template{Destination: file}, t.Templates); err != nil {
			return inBlock("api", errorAt("", "the api block needs the path %s, which %w", file, err))
		}
	}
	return nil
}
