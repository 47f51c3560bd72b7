package model

import (
	"cube/api"
)

// HiddenName is the placeholder shown instead of the name of a job or instance in another namespace.
const HiddenName = "(other namespace)"

// NameSeenBy returns name if it is in the same namespace as job, and HiddenName otherwise. Use NameSeenBy when building
// a reason that is stored with the job, because everyone with access to the job can read such reasons.
func NameSeenBy(job, name string) string {
	own, _ := api.SplitName(job)
	if other, _ := api.SplitName(name); other != own {
		return HiddenName
	}
	return name
}
