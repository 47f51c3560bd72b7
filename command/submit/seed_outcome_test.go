package submit

import (
	"testing"

	"cube/api"
)

func TestDecideReplace(t *testing.T) {
	silent, unseeded := api.SeedStatus{Error: "no"}, api.SeedStatus{Unseeded: true}
	for name, c := range map[string]struct {
		facts seedFacts
		want  replaceOutcome
	}{
		"a new volume":             {seedFacts{hasFiles: true, edited: true}, seedFirstCopy},
		"a new volume, no source":  {seedFacts{}, seedStartsEmpty},
		"a volume without a seed":  {seedFacts{status: unseeded, hasFiles: true}, seedFillsUnseeded},
		"no edits":                 {seedFacts{status: silent, hasSeed: true, tooLarge: true}, seedUnchanged},
		"edits":                    {seedFacts{hasListing: true, hasFiles: true, edited: true}, seedReplacesFiles},
		"edits, a silent node":     {seedFacts{status: silent, edited: true, missing: true}, seedNodeSilent},
		"edits that are too large": {seedFacts{edited: true, tooLarge: true}, seedTooLarge},
		"missing files":            {seedFacts{status: silent, hasSeed: true, missing: true}, seedKeepsMissing},
		"missing files and edits":  {seedFacts{edited: true, missing: true}, seedWouldDropFiles},
		"missing files, accepted": {
			seedFacts{hasListing: true, hasFiles: true, missing: true, accepted: true}, seedReplacesFiles},
	} {
		if got := decideReplace(c.facts); got != c.want {
			t.Errorf("%s: got outcome %d, want %d", name, got, c.want)
		}
	}
}

func TestDecideSkip(t *testing.T) {
	missed := api.SeedStatus{Missed: true}
	for name, c := range map[string]struct {
		facts seedFacts
		want  skipOutcome
	}{
		"nothing to compare with": {seedFacts{edited: true}, skipFirstTime},
		"no edits":                {seedFacts{hasListing: true, hasSeed: true}, skipUnchanged},
		"edits":                   {seedFacts{hasListing: true, edited: true}, skipRefusesEdits},
		"edits, accepted":         {seedFacts{hasListing: true, edited: true, accepted: true}, skipAgain},
		"a missed seed":           {seedFacts{status: missed, hasSeed: true}, skipAgain},
		"a missed seed and edits": {seedFacts{status: missed, edited: true}, skipRefusesEdits},
	} {
		if got := decideSkip(c.facts); got != c.want {
			t.Errorf("%s: got outcome %d, want %d", name, got, c.want)
		}
	}
}
