package submit

import "cube/api"

// seedFacts is all that decides what a volume gets from its source on this computer.
type seedFacts struct {
	status     api.SeedStatus // what the servers say about the volume
	hasSeed    bool           // the job has a seed that it could keep
	hasListing bool           // that seed has a list of files to compare the source with
	hasFiles   bool           // the source is neither missing nor empty
	tooLarge   bool           // the source is larger than a seed may be
	edited     bool           // files that matter to a program differ from the list
	missing    bool           // the list has files that are neither here nor in Git
	accepted   bool           // -accept-loss covers what would be lost: the missing files, or else the skipped edits
}

// replaceOutcome says what happens to a volume that is new, or that no program has changed.
type replaceOutcome int

const (
	// The job keeps its current seed.
	seedUnchanged    replaceOutcome = iota
	seedKeepsMissing                // files are missing here, but there are no edits to deliver either

	// The source is not copied, which is normally an error.
	seedNodeSilent     // the volume's node has not answered, so the volume may have data of its own
	seedWouldDropFiles // the edits can't be delivered without dropping the missing files
	seedTooLarge

	// The source becomes the new seed.
	seedStartsEmpty
	seedReplacesFiles // the volume has the files of an earlier seed
	seedFillsUnseeded // the volume exists, but has had no seed
	seedFirstCopy
)

// reseeds reports whether the new seed is meant for a volume that exists. CheckSeedsArrived looks at those again.
func (o replaceOutcome) reseeds() bool { return o == seedReplacesFiles || o == seedFillsUnseeded }

// decideReplace is for a volume that is new, or that no program has changed. The first rule that applies wins.
func decideReplace(f seedFacts) replaceOutcome {
	differs := f.edited || f.missing
	dropsFiles := f.missing && !f.accepted
	switch {
	case !differs && f.hasSeed:
		return seedUnchanged
	case dropsFiles && !f.edited:
		return seedKeepsMissing
	case f.status.Error != "":
		return seedNodeSilent
	case dropsFiles:
		return seedWouldDropFiles
	case f.tooLarge:
		return seedTooLarge
	case !f.hasFiles:
		return seedStartsEmpty
	case differs && f.hasListing:
		return seedReplacesFiles
	case f.status.Unseeded:
		return seedFillsUnseeded
	}
	return seedFirstCopy
}

// skipOutcome says what happens to the source of a volume that has data of its own. The volume never gets it.
type skipOutcome int

const (
	skipUnchanged    skipOutcome = iota // the job keeps its current seed
	skipRefusesEdits                    // the user must choose what becomes of the edits
	skipFirstTime                       // the source is recorded, and the user learns that it is not copied
	skipAgain                           // the source is recorded
)

// decideSkip is for a volume that has data of its own. The first rule that applies wins.
func decideSkip(f seedFacts) skipOutcome {
	upToDate := f.hasSeed && !f.status.Missed
	switch {
	case !f.hasListing && !f.status.Missed:
		return skipFirstTime
	case f.edited && !f.accepted:
		return skipRefusesEdits
	case !f.edited && upToDate:
		return skipUnchanged
	}
	return skipAgain
}

// keepsSpareCopy reports whether a skipped source is recorded with its content, from which a lost volume can start
// again. Otherwise, only its list of files is recorded.
func keepsSpareCopy(f seedFacts) bool {
	complete := !f.tooLarge && !f.missing
	return complete && f.status.Current.HasContent()
}
