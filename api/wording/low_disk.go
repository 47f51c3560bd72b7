package wording

import (
	"fmt"

	"cube/api"
)

const tooFullForPreviews = "a disk that is too full for previews"

// LowDisk describes a disk that is running out of room, such as "the disk at / is 93% full".
func LowDisk(d api.LowDisk) string {
	switch {
	case d.Inodes && d.Level == api.DiskFull:
		return "the disk at " + d.Mount + " has no inodes left"
	case d.Inodes:
		return fmt.Sprintf("the disk at %s has used %d%% of its inodes", d.Mount, d.Percent)
	case d.Level == api.DiskFull:
		return "the disk at " + d.Mount + " is full"
	}
	return fmt.Sprintf("the disk at %s is %d%% full", d.Mount, d.Percent)
}

// LowDiskProblem describes such a disk of a node or a server.
func LowDiskProblem(object api.ProblemObject, id, machine string, d api.LowDisk) api.Problem {
	p := rated(api.Problem{ID: "disk/" + id + d.Mount, Kind: api.KindDiskLow,
		Object: object, Name: machine, Summary: "Disk is almost full",
		Reason: "On " + machine + ", " + LowDisk(d) + "." + diskUse(d.Use), Hint: lowDiskHint(d)})
	switch d.Level {
	case api.DiskLow:
		p.Severity = api.SeverityWarning
	case api.DiskFull:
		p.Kind = api.KindDiskFull
		p.Summary = "Disk is full"
	}
	return p
}

// diskUse returns a sentence with a leading space, or "" if the disk has not been measured.
func diskUse(u api.DiskUse) string {
	var largest string
	switch u.Kind {
	case api.DiskUseVolume:
		largest = "volume " + u.Name
	case api.DiskUseTrash:
		largest = "the trash of volume " + u.Name
	case api.DiskUseJob:
		largest = "the files and logs of job " + u.Name
	}
	largest += " (" + api.FormatBytes(u.Size) + ")"
	other := "images and files outside Cube (" + api.FormatBytes(u.Other) + ")"
	switch {
	case u.BuildCache > max(u.Size, u.Other):
		return " The most space goes to Docker's build cache (" + api.FormatBytes(u.BuildCache) + ")."
	case u.Size+u.Other == 0:
		return ""
	case u.Size == 0:
		return " The most space goes to " + other + "."
	case u.BuildCache > u.Size:
		return " The most space goes to " + other + ", and then to Docker's build cache."
	case u.Size < u.Other:
		return " The most space goes to " + other + ", and then to " + largest + "."
	}
	return " The most space goes to " + largest + "."
}

// PruneBuildCache says how to free the given number of bytes on a machine. It is a sentence without its period.
func PruneBuildCache(machine string, size int64) string {
	return fmt.Sprintf("Run 'docker builder prune' on %s to free the %s in Docker's build cache", machine,
		api.FormatBytes(size))
}

// PreviewCrowdedOut says why Cube has deleted a preview early. See api.Preview.FullNode.
func PreviewCrowdedOut(node string) string { return "a disk of node " + node + " was almost full" }

func lowDiskHint(d api.LowDisk) string {
	if d.Inodes {
		return fmt.Sprintf("Find the directories with the most files with 'du -x --inodes -d 3 %s | sort -n', and clean them up.", d.Mount)
	}
	if d.Use.BuildCache > 0 {
		return PruneBuildCache("the machine", d.Use.BuildCache) + ". If that isn't enough, free up other space, or enlarge the disk."
	}
	return fmt.Sprintf("Free up space, or enlarge the disk. 'cube volume list' shows the size of volumes, and 'du -xh -d 3 %s | sort -h' on the machine shows the rest.", d.Mount)
}
