package reason

// Reason codes for the cause of an api.Disruption. The Order codes can be causes too.
const (
	DownDatabase  = Plain("down-database")
	DownStandbys  = Plain("down-standbys")
	DownVolume    = Args1[string]("down-volume")     // volume
	DownOldWriter = Args1[string]("down-old-writer") // volume
	DownPort      = Args1[int]("down-port")          // port on the node
	DownOrder     = Plain("down-order")
	DownAllAtOnce = Plain("down-all-at-once")
	DownTogether  = Plain("down-together")
	DownSpreading = Plain("down-spreading")
	DownNewPort   = Plain("down-new-port")
	DownRemoved   = Plain("down-removed")
)

// Reason codes for the remedy of an api.Disruption. Those that begin with Compose name the keys of a Compose file.
const (
	AvoidVolume           = Args1[string]("avoid-volume")         // names of the volume blocks
	ComposeAvoidVolume    = Args1[string]("compose-avoid-volume") // paths in the container
	AvoidPort             = Plain("avoid-port")
	ComposeAvoidPort      = Plain("compose-avoid-port")
	AvoidOnlyPort         = Plain("avoid-only-port")
	ComposeAvoidOnlyPort  = Plain("compose-avoid-only-port")
	AvoidOrder            = Plain("avoid-order")
	ComposeAvoidOrder     = Plain("compose-avoid-order")
	AvoidAllAtOnce        = Plain("avoid-all-at-once")
	ComposeAvoidAllAtOnce = Plain("compose-avoid-all-at-once")
	AvoidNoRoom           = Plain("avoid-no-room")
	ComposeAvoidNoRoom    = Plain("compose-avoid-no-room")
	ComposeAvoidTogether  = Plain("compose-avoid-together")
	AvoidNoQuota          = Plain("avoid-no-quota")
	AvoidNewPort          = Plain("avoid-new-port")
)
