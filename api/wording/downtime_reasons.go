package wording

import "cube/api/reason"

// downtimeTexts has no pronoun for a task, because one cause can stand for several tasks.
var downtimeTexts = map[reason.Kind]string{
	reason.DownDatabase:  "a database can't run twice",
	reason.DownStandbys:  "only the primary serves",
	reason.DownVolume:    "only one instance may write to volume {1}",
	reason.DownOldWriter: "the old version allows no second writer on volume {1}",
	reason.DownPort:      "only one instance can have port {1}",
	reason.DownOrder:     "the update order is stop-first",
	reason.DownAllAtOnce: "all instances stop at once",
	reason.DownTogether:  "names on the job's own networks also lead to containers that aren't ready",
	reason.DownSpreading: "the job leaves its own networks",
	reason.DownNewPort:   "no running instance has the port",
	reason.DownRemoved:   "the new version has nothing in its place",

	reason.AvoidVolume:           `set access = "multi-writer" in volume {1} if it holds no database`,
	reason.ComposeAvoidVolume:    "add x-cube: {multi_writer: [{1}]} if no database is stored there",
	reason.AvoidPort:             "remove static from its ports if the route is enough",
	reason.ComposeAvoidPort:      "remove its ports if the route is enough",
	reason.AvoidOnlyPort:         "replace static with a route if it serves HTTP",
	reason.ComposeAvoidOnlyPort:  "replace its ports with routes under x-cube if it serves HTTP",
	reason.AvoidOrder:            `set order = "start-first" in the update block`,
	reason.ComposeAvoidOrder:     "set x-cube: {update: {order: start-first}}",
	reason.AvoidAllAtOnce:        "set max_parallel = 1 in the update block",
	reason.ComposeAvoidAllAtOnce: "set x-cube: {update: {max_parallel: 1}}",
	reason.AvoidNoRoom:           "stop other jobs or reserve less under resources",
	reason.ComposeAvoidNoRoom:    "stop other jobs or reserve less under deploy.resources",
	reason.ComposeAvoidTogether:  "put x-cube: {spread: true} at the top of the file",
	reason.AvoidNoQuota:          "raise the namespace's quota",
	reason.AvoidNewPort:          "add the port in one run and move the route in the next",
}
