package api

// MinResticVersion is the oldest restic that Cube works with. From this version on, restic creates repositories in
// format 2, which older ones can't open. All machines of a cluster share those repositories.
const MinResticVersion = "0.14.0"

// AttributeOldRestic is the node attribute with the version of restic, if that is older than MinResticVersion.
const AttributeOldRestic = "volume.old_restic"

// AttributeUsernsRemap is set on the docker driver if its engine runs with userns-remap, which Cube doesn't support.
const AttributeUsernsRemap = "userns_remap"

// RemapsUsers reports whether the node's Docker engine runs with userns-remap.
func (n *Node) RemapsUsers() bool {
	return n.Drivers[DefaultDriver].Attributes[AttributeUsernsRemap] != ""
}
