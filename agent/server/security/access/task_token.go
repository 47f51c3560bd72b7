package access

import (
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/binary"
	"encoding/pem"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"cube/agent/server/core/keyring"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/rpc"
)

// A task's token is derived from the cluster's keys and the allocation, so the state doesn't store it. Each use checks
// that the instance should still run, that the token wasn't replaced, and that the job's submitter still has the role.
// The token's ID is "task:ALLOCATION.INDEX"; see model.AllocationRow.TokenIndex.

// taskSecret derives a token's secret. A removed server still knows the cluster key, so the secret also depends on the
// root key. After that key is rotated, the server can't derive tokens anymore.
func taskSecret(keys *keyring.Keys, allocation api.ID, index uint64) [32]byte {
	return keys.ClusterKey.TaskToken(uint64(allocation), index, keys.Trust.RootKey)
}

// APIAccess returns the credentials of an instance whose task has an api block.
func (s *Service) APIAccess(row *model.AllocationRow) (*rpc.APIAccess, error) {
	keys, err := s.keyring.Keys()
	if err != nil {
		return nil, err
	}
	return &rpc.APIAccess{
		Token:           identity.FormatToken(s.keyring.RootPin(), taskSecret(keys, row.ID, row.TokenIndex)),
		RootCertificate: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: keys.Trust.Root})),
		Servers:         append(s.replica.ServerAddresses(), s.replica.PublicAddress()),
	}, nil
}

// taskToken returns the token with the given text, if it is that of an instance.
func (s *Service) taskToken(text string) (api.Token, error) {
	secret, wellFormed := identity.TokenSecret(text)
	snapshot := s.replica.Snapshot()
	allocation := api.ID(binary.BigEndian.Uint64(secret[:]))
	index := binary.BigEndian.Uint64(secret[8:])
	keys, err := s.keyring.Keys()
	if !wellFormed || err != nil {
		return api.Token{}, api.AuthenticationRequired()
	}
	if want := taskSecret(keys, allocation, index); subtle.ConstantTimeCompare(want[:], secret[:]) != 1 {
		return api.Token{}, api.AuthenticationRequired()
	}
	id := taskTokenID(snapshot, allocation, index)
	j, err := checkTaskToken(snapshot, id)
	if err != nil {
		return api.Token{}, err
	}
	return api.Token{ID: id, Kind: api.TokenTask, Name: api.TaskTokenPrefix + cmp.Or(j.Parent, j.Name),
		ActsAs: api.TaskTokenPrefix + string(j.RootNamespace())}, nil
}

func taskTokenID(snapshot *fsm.Snapshot, allocation api.ID, index uint64) string {
	return fmt.Sprintf("%s%s.%d", api.TaskTokenPrefix, snapshot.Text().Format(allocation), index)
}

// tokenHolder is the instance that a task's token belongs to.
type tokenHolder struct {
	row   model.AllocationRow
	job   *api.Job // the version that the instance runs
	block *api.TaskAPI
}

// findTokenHolder returns the holder of the token with the given ID. It returns false if the instance should no longer
// run, or if its task no longer has the role.
func findTokenHolder(snapshot *fsm.Snapshot, tokenID string) (tokenHolder, bool) {
	allocation, _, _ := strings.Cut(strings.TrimPrefix(tokenID, api.TaskTokenPrefix), ".")
	id, _ := snapshot.Text().Parse(allocation)
	row, ok := snapshot.Row(id)
	if !ok || !row.Wanted() {
		return tokenHolder{}, false
	}
	j := snapshot.JobVersion(row.Job, row.Version) // A version is kept while it has live allocations.
	block := j.Task(row.Task).API
	if block == nil {
		return tokenHolder{}, false
	}
	// Check the current version too. Otherwise, a task could keep a removed role by blocking its own update.
	current := snapshot.Job(row.Job).Task(row.Task)
	if current == nil || current.API == nil || current.API.Role != block.Role {
		return tokenHolder{}, false
	}
	return tokenHolder{row: row, job: j, block: block}, true
}

// checkTaskToken returns the job version that a token's instance runs, or an error that says why the token no longer
// works. It doesn't check the token's secret.
func checkTaskToken(snapshot *fsm.Snapshot, tokenID string) (*api.Job, error) {
	holder, ok := findTokenHolder(snapshot, tokenID)
	if !ok {
		return nil, api.Errorf(api.CodeUnauthenticated,
			"this token has ended with its instance or its api block: each instance finds its own in CUBE_TOKEN_FILE")
	}
	if tokenID != taskTokenID(snapshot, holder.row.ID, holder.row.TokenIndex) {
		return nil, api.Errorf(api.CodeTokenReplaced,
			"this task's token was replaced when somebody lost their access: read CUBE_TOKEN_FILE again")
	}
	return holder.job, nil
}

// taskGrants returns the grant of a task's token, as long as the job's submitters have that role themselves.
//
// It doesn't check whether the token was replaced. A running request with a replaced token must lose its connection
// rather than its role, so that the task's client retries it.
func (s *Service) taskGrants(c api.Caller) []api.Grant {
	snapshot := s.replica.Snapshot()
	holder, ok := findTokenHolder(snapshot, c.TokenID)
	if !ok {
		return nil
	}
	j, block := holder.job, holder.block
	g := block.Grant(j)
	g.Subject, g.Who = c.Subject, c.Name
	g.By, g.At = j.SubmittedBy, j.SubmittedAt
	for _, by := range submittersOf(j, block) {
		rights := rightsOf(snapshot, by, s.replica.Time())
		if !rights.Includes([]api.Grant{block.Grant(j)}) {
			return nil
		}
		if end := rights.NextExpiry(); !end.IsZero() && !g.Expired(end) {
			g.Expires = end
		}
	}
	return []api.Grant{g}
}

// submittersOf returns those who must have the role of one of j's api blocks.
func submittersOf(j *api.Job, block *api.TaskAPI) []api.Submitter {
	if j.Dispatched != nil {
		return []api.Submitter{block.GrantedBy, j.Dispatched.By}
	}
	return []api.Submitter{block.GrantedBy}
}

// rightsOf returns what a submitter may do now. It ignores a subject's grants if that subject's access began after the
// submission. So if a submitter loses all access, a later user with the same name doesn't revive their tasks' tokens.
func rightsOf(snapshot *fsm.Snapshot, by api.Submitter, now time.Time) *api.Permissions {
	p := &api.Permissions{Owner: len(by.Subjects) == 0}
	for _, subject := range by.Subjects {
		if isEndedToken(snapshot, subject, now) {
			continue
		}
		for _, g := range snapshot.GrantsOf(subject, now) {
			if g.Since <= by.Since {
				p.Grants = append(p.Grants, g)
			}
		}
	}
	return p
}

// isEndedToken reports whether the subject is a service token that is no longer valid. Its grants may expire later.
func isEndedToken(snapshot *fsm.Snapshot, subject string, now time.Time) bool {
	if !strings.HasPrefix(subject, api.ServiceTokenPrefix) {
		return false
	}
	return !slices.ContainsFunc(snapshot.Tokens(now), func(t fsm.StoredToken) bool { return t.Subject() == subject })
}

// TokenProblem says why the token of one of j's tasks no longer works. It is nil if they all do.
func TokenProblem(snapshot *fsm.Snapshot, j *api.Job, now time.Time) *api.Problem {
	for _, t := range j.Tasks {
		if t.API == nil {
			continue
		}
		for _, by := range submittersOf(j, t.API) {
			if !rightsOf(snapshot, by, now).Includes([]api.Grant{t.API.Grant(j)}) {
				return new(wording.LapsedTokenProblem(j, t, by))
			}
		}
		for row := range snapshot.JobRows(j.Name) {
			if row.Task != t.Name || !row.Wanted() {
				continue
			}
			if time.Unix(0, row.CreatedAt).Before(snapshot.Trust().RootCreated) {
				return new(wording.RotatedTokenProblem(j, t))
			}
		}
	}
	return nil
}

// CheckJobTokens applies checkTokens to a job's current version, and to the one that a failed update would bring back.
func CheckJobTokens(p *api.Permissions, snapshot *fsm.Snapshot, name string) error {
	versions := snapshot.Versions(name)
	stable := slices.IndexFunc(versions, func(v *api.Job) bool { return v.Stable })
	for i, v := range versions {
		if i != 0 && i != stable {
			continue
		}
		if err := checkTokens(p, v, v.Tasks...); err != nil {
			return err
		}
	}
	return nil
}

// checkTokens returns CodeForbidden unless the caller may control the tokens that the given tasks of j get.
func checkTokens(p *api.Permissions, j *api.Job, tasks ...*api.Task) error {
	for _, t := range tasks {
		if t.API == nil {
			continue
		}
		if p.Task { // Otherwise, the token could start a job with a new token, and so outlast its own instance.
			return api.Errorf(api.CodeForbidden, "job %q has an api block, so a task's token cannot run or change it: use a login, or a token from 'cube token create'", j.Name)
		}
		for _, c := range api.Capabilities() {
			if err := p.RequireFor(c, j.Name); err != nil && t.API.Role.Has(c) {
				return fmt.Errorf("job %q gives task %q the role %s: %w", j.Name, t.Name, t.API.Role, err)
			}
		}
	}
	return nil
}

// Submitter describes the caller in ctx.
func Submitter(ctx context.Context) (by api.Submitter) {
	for _, g := range api.PermissionsFrom(ctx).Grants {
		by.Subjects = append(by.Subjects, g.Subject)
		by.Since = max(by.Since, g.Since)
	}
	slices.Sort(by.Subjects)
	by.Subjects = slices.Compact(by.Subjects)
	return by
}

// SetGrantors sets api.TaskAPI.GrantedBy in submitted jobs, whose sensitive values must be sealed. A task that has not
// changed keeps its submitter, so that it isn't replaced whenever somebody else runs its file.
func (s *Service) SetGrantors(ctx context.Context, snapshot *fsm.Snapshot, jobs []*api.Job) {
	by := Submitter(ctx)
	for _, j := range jobs {
		for _, t := range j.Tasks {
			if t.API != nil {
				t.API = cmp.Or(s.unchangedAPI(snapshot, j, t), &api.TaskAPI{Role: t.API.Role, GrantedBy: by})
			}
		}
	}
}

// unchangedAPI returns the current api block of a submitted task if it can stay, or nil.
func (s *Service) unchangedAPI(snapshot *fsm.Snapshot, j *api.Job, t *api.Task) *api.TaskAPI {
	current := snapshot.Job(j.Name)
	pinned, err := snapshot.PinSecrets(j) // If this fails, so does the submission.
	if err != nil {
		return nil
	}
	if current == nil || current.Stopped || current.Task(t.Name) == nil {
		return nil
	}
	old, next := current.Task(t.Name), *pinned.Task(t.Name)
	if old.API == nil || old.API.Role != t.API.Role {
		return nil
	}
	submitter := rightsOf(snapshot, old.API.GrantedBy, s.replica.Time())
	next.API = old.API
	next.Count, next.Parallel = old.Count, old.Parallel
	if !api.SameTask(old, &next) || !maps.Equal(current.Meta, j.Meta) {
		return nil
	}
	if checkTokens(submitter, current, old) != nil { // The earlier submitter has lost the role.
		return nil
	}
	return old.API
}
