package fsm

import (
	"strings"

	"cube/api"
)

// This part of the guard keeps a job's data with its Git repository. Two projects easily choose the same name, such as
// db.

// takeover finds the data that a submitted job would get from the job of another repository.
func (c *comparison) takeover(j *api.Job) {
	owner := c.before.repositoryOf(j)
	if j.Repository == "" || owner == "" || strings.EqualFold(j.Repository, owner) {
		return
	}
	c.concernsData = true
	l := api.Loss{Kind: api.LossTakenOver, Name: api.OriginConsent(j.Name), Repository: j.Repository,
		EarlierRepository: owner}
	for _, bound := range c.before.guardedCopies(j.Name) {
		c.loseBinding(bound[0], l)
	}
	for _, b := range c.before.hostBindingsOfJob(j.Name) {
		if !b.Unused {
			c.loseHostPath(b.AsVolume(), l)
		}
	}
}
