package api

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

const (
	// DefaultJobNetwork is the network of the tasks that name none.
	DefaultJobNetwork = "default"

	maxJobNetworks = 32  // each is a bridge on the node
	maxJobAliases  = 512 // the node's DNS server knows them for each instance
)

// JobNetwork is a task's place on one of the networks of a job that runs together. The tasks on a network reach each
// other directly. They must agree on all fields but Aliases and Addresses.
type JobNetwork struct {
	Name      string   // required
	Aliases   []string `json:",omitempty"` // further names of the task
	Addresses []string `json:",omitempty"` // the task's fixed addresses, at most one in each subnet

	Internal bool     `json:",omitempty"` // the network has no way out
	Subnets  []string `json:",omitempty"` // at most one for each IP version; by default, the node chooses
	Gateways []string `json:",omitempty"` // the node's addresses; by default, the first of each subnet
	IPv6     bool     `json:",omitempty"`
	External string   `json:",omitempty"` // an existing Docker network to use instead
}

// Settings returns what all tasks on the network have in common.
func (n JobNetwork) Settings() JobNetwork {
	n.Aliases = nil
	n.Addresses = nil
	return n
}

// JoinsNetworks reports whether the task's instances are on the networks of a job that runs together.
func (t *Task) JoinsNetworks() bool {
	return !TraitsOf(t.Driver).Program && NetworkModeOf(t.Config) == ""
}

// modeTask begins a network_mode that names another task.
const modeTask = "task:"

// NetworkOwner returns the task whose network this one uses instead of its own, or "".
func (t *Task) NetworkOwner() string {
	_, owner, _ := strings.Cut(NetworkModeOf(t.Config), modeTask)
	return owner
}

func (j *Job) validateNetworkOwner(t *Task) error {
	refuse := func(format string, args ...any) error {
		return inBlock("config", errorAt("network_mode", format, args...))
	}
	inPart := func(p TaskPart) bool { return strings.HasPrefix(NetworkModeOf(p.Config), modeTask) }
	name := t.NetworkOwner()
	owner := j.Task(name)
	switch {
	case slices.ContainsFunc(t.Parts, inPart):
		return errorAt("", "only the task's own network_mode can name another task, which also covers its hooks")
	case name == "":
		return nil
	case !j.Together:
		return refuse("using another task's network needs together = true in the job")
	case owner == nil:
		return refuse("the job has no task %.80q", name)
	case !owner.JoinsNetworks() || owner.Count > 1 || owner.Scale != nil:
		return refuse("task %q must be a single container without network_mode", name)
	case slices.Contains(j.WithDependencies(name), t.Name):
		return refuse("task %q must start first, so it cannot depend on this task", name)
	case len(t.Ports) > 0:
		return refuse("the network belongs to task %q: move the ports there", name)
	}
	for _, option := range []string{"dns", "dns_options", "dns_search", "domainname", "extra_hosts", "hostname"} {
		if t.Config[option] != nil {
			return refuse("the network belongs to task %q: move %s there", name, option)
		}
	}
	return nil
}

// NamesOn returns the names of the task on one of its networks, in lower case.
func (t *Task) NamesOn(n JobNetwork) []string {
	names := []string{t.Name}
	for _, alias := range n.Aliases {
		names = append(names, strings.ToLower(alias))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// NetworkHostSettings lists the settings that let a task leave Cube's rules, or add a route of its choice to the node.
func NetworkHostSettings(networks []JobNetwork) (list []string) {
	for _, n := range networks {
		if n.External != "" {
			list = append(list, "external network "+n.External)
		}
		for _, subnet := range n.Subnets {
			list = append(list, "subnet "+subnet)
		}
	}
	return list
}

func (t *Task) hasFixedAddress() bool {
	return slices.ContainsFunc(t.Networks, func(n JobNetwork) bool { return len(n.Addresses) > 0 })
}

// NetworkNames holds what the tasks of a job have claimed on its networks.
type NetworkNames struct {
	Names     []string `json:",omitempty"` // those that another job could have too
	Addresses []string `json:",omitempty"`
}

// NetworkNames returns the claims of the job, or those of its parent if it is a one-off job.
func (j *Job) NetworkNames() (claimed NetworkNames) {
	if j.OneOff != nil {
		return j.OneOff.Claimed
	}
	for _, t := range j.Tasks {
		for _, n := range t.Networks {
			hostname, _ := t.Config["hostname"].(string)
			claimed.Names = append(claimed.Names, t.NamesOn(n)...)
			claimed.Names = append(claimed.Names, strings.ToLower(hostname))
			claimed.Addresses = append(claimed.Addresses, n.Addresses...)
		}
	}
	slices.Sort(claimed.Names)
	claimed.Names = slices.DeleteFunc(slices.Compact(claimed.Names), func(s string) bool { return CheckName(s) != nil })
	return claimed
}

// JoinDefaultNetwork adds DefaultJobNetwork to one of the job's tasks if that needs a network and has none.
func (j *Job) JoinDefaultNetwork(t *Task) {
	needsNetwork := j.Together && t.JoinsNetworks()
	if needsNetwork && len(t.Networks) == 0 {
		t.Networks = []JobNetwork{{Name: DefaultJobNetwork}}
	}
}

func (j *Job) canonicalizeNetworks(t *Task) {
	j.JoinDefaultNetwork(t)
	slices.SortStableFunc(t.Networks, func(a, b JobNetwork) int { return cmp.Compare(a.Name, b.Name) })
	for _, n := range t.Networks {
		slices.Sort(n.Aliases)
	}
}

// validateTogether refuses what can't be on one node, and checks the networks.
func (j *Job) validateTogether() error {
	if j.Together && j.Type.EveryNode() {
		return errorAt("together", "together is not allowed in a %s job, which runs on every node", j.Type)
	}
	if j.Together && j.IsArray() {
		return errorAt("together", "together reserves room for all instances at once, so a task cannot set parallel")
	}
	seen := networkClaims{settings: map[string]JobNetwork{}, owners: map[string]string{}}
	for _, t := range j.Tasks {
		if err := j.validateTaskTogether(t, &seen); err != nil {
			return inBlock(fmt.Sprintf("task %q", t.Name), err)
		}
	}
	return j.validatePortsOnOneNode()
}

// validateTaskTogether is validateTogether for one task. It adds the task's networks to seen.
func (j *Job) validateTaskTogether(t *Task, seen *networkClaims) error {
	if err := j.validateNetworkOwner(t); err != nil {
		return err
	}
	if j.Together || j.IsCompose() {
		if err := t.validateSharedFiles(); err != nil {
			return err
		}
	}
	if j.Together {
		if err := t.validateOnOneNode(); err != nil {
			return err
		}
	}
	if err := j.validateLocalPorts(t); err != nil {
		return err
	}
	for i, n := range t.Networks {
		block := fmt.Sprintf("network %.80q", n.Name)
		if err := t.validateNetwork(j, i); err != nil {
			return inBlock(block, err)
		}
		if err := seen.add(t, n); err != nil {
			return inBlock(block, err)
		}
	}
	return nil
}

// overlaps reports whether the task can have several instances at a time.
func (t *Task) overlaps() bool {
	several := t.Count > 1 || t.Scale != nil
	overlapInUpdates := t.Update.Canary != 0 || t.Update.Order == OrderStartFirst
	return several || overlapInUpdates
}

// validateSharedFiles is for jobs in which all instances of a task see the same volumes, as under Compose.
func (t *Task) validateSharedFiles() error {
	for _, v := range t.Mounts() {
		if t.overlaps() && v.OneWriter() && !v.PerInstance {
			return errorAt("", `several instances would write to the files at %s, which corrupts a database. If the program is made for that, set access = "multi-writer", or in a Compose file x-cube: {multi_writer: [%[1]s]}`, v.Destination)
		}
	}
	return nil
}

func (t *Task) validateOnOneNode() error {
	if t.Disconnect.Tolerated() && t.Disconnect.Replace {
		return errorAt("disconnect", "a job that runs together can't replace one disconnected task: set replace = false")
	}
	if !t.overlaps() {
		return nil
	}
	var exclusive, advice string
	switch {
	case t.hasFixedAddress():
		exclusive = "a fixed address"
	case slices.ContainsFunc(t.Ports, func(p Port) bool { return p.Static != 0 }):
		exclusive = "a static port"
		advice = ". For more, replace the port on the host with a route. For Compose, that is x-cube: {routes: [{host: example.com, port: 80}]}"
	case slices.ContainsFunc(t.Constraints, func(c Constraint) bool { return c.Operator == OpDistinctHosts }):
		exclusive = OpDistinctHosts
	default:
		return nil
	}
	return errorAt("", "the job runs together on one node, so a task with %s can only have one instance at a time%s",
		exclusive, advice)
}

// networkClaims finds the conflicts between a job's tasks.
type networkClaims struct {
	settings map[string]JobNetwork
	owners   map[string]string // the task, by address
	aliases  int
}

func (c *networkClaims) add(t *Task, n JobNetwork) error {
	if other, ok := c.settings[n.Name]; ok && !sameJSON(other, n.Settings()) {
		return errorAt("", "another task has different settings for this network")
	}
	c.settings[n.Name] = n.Settings()
	if len(c.settings) > maxJobNetworks {
		return tooMany("", "networks", maxJobNetworks, len(c.settings))
	}
	for _, name := range sortedKeys(c.settings) {
		if name != n.Name && n.overlaps(c.settings[name]) {
			return errorAt("", "its subnets overlap those of network %q", name)
		}
	}
	c.aliases += len(n.Aliases)
	if c.aliases > maxJobAliases {
		return tooMany("aliases", "aliases in the job", maxJobAliases, c.aliases)
	}
	for _, address := range n.Addresses {
		if owner := c.owners[address]; owner != "" {
			return errorAt("addresses", "task %q already has the address %.80s", owner, address)
		}
		c.owners[address] = t.Name
	}
	return nil
}

func (n JobNetwork) overlaps(other JobNetwork) bool {
	return slices.ContainsFunc(n.Subnets, func(a string) bool {
		return slices.ContainsFunc(other.Subnets, func(b string) bool {
			return netip.MustParsePrefix(a).Overlaps(netip.MustParsePrefix(b))
		})
	})
}

func (t *Task) validateNetwork(j *Job, i int) error {
	n := t.Networks[i]
	switch {
	case !j.Together:
		return errorAt("", "networks need together = true in the job")
	case !t.JoinsNetworks():
		return errorAt("", "only a container without network_mode can join a network")
	case i > 0 && t.Networks[i-1].Name == n.Name:
		return errorAt("", "the network is listed twice")
	case len(n.Addresses) > 0 && n.External == "" && len(n.Subnets) == 0:
		return errorAt("addresses", "addresses need subnets in the job's network block")
	}
	for _, alias := range n.Aliases {
		if !isNetworkName(alias) {
			return errorAt("aliases", "invalid alias %.80q: %s", alias, networkNameRule)
		}
	}
	if err := n.ValidateSettings(); err != nil {
		return err
	}
	if err := n.checkAddresses("addresses", n.Addresses); err != nil {
		return err
	}
	for _, text := range n.Subnets {
		if subnet := netip.MustParsePrefix(text); AddressIn(subnet, n.Addresses) == n.GatewayIn(subnet) {
			return errorAt("addresses", "%s is the network's gateway", n.GatewayIn(subnet))
		}
	}
	return nil
}

// ValidateSettings returns a FieldError if the network's Settings are invalid.
func (n JobNetwork) ValidateSettings() error {
	switch {
	case !isNetworkName(n.Name):
		return errorAt("", "invalid name: %s", networkNameRule)
	case n.External == "":
		if err := n.checkSubnets(); err != nil {
			return err
		}
		return n.checkAddresses("gateways", n.Gateways)
	case !isNetworkName(n.External) || slices.Contains([]string{"host", "none", "bridge", "default"}, n.External):
		return errorAt("external", "external must name a network from 'docker network create', got %.80q", n.External)
	case n.Internal || n.IPv6 || len(n.Subnets)+len(n.Gateways) > 0:
		return errorAt("external", "an external network has its own settings: remove the other keys")
	}
	return nil
}

func (n JobNetwork) checkSubnets() error {
	versions := map[bool]bool{}
	for _, text := range n.Subnets {
		subnet, _ := netip.ParsePrefix(text)
		first := subnet.Addr()
		routable := first.IsGlobalUnicast() && !first.Is4In6()
		switch {
		case !routable || !inRange(subnet.Bits(), 8, first.BitLen()-2):
			return errorAt("subnets", "invalid subnet %.80q: use a network such as 10.42.0.0/24", text)
		case versions[first.Is4()]:
			return errorAt("subnets", "subnets can have one IPv4 and one IPv6 network")
		}
		versions[subnet.Addr().Is4()] = true
	}
	return nil
}

func (n JobNetwork) checkAddresses(key string, list []string) error {
	versions := map[bool]bool{}
	for _, text := range list {
		address, err := netip.ParseAddr(text)
		within := func(text string) bool {
			subnet, _ := netip.ParsePrefix(text)
			// The first and the last address of a subnet are not usable.
			return subnet.Contains(address.Prev()) && subnet.Contains(address.Next())
		}
		switch {
		case err != nil || address.Zone() != "":
			return errorAt(key, "invalid address %.80q", text)
		case versions[address.Is4()]:
			return errorAt(key, "%s can have one IPv4 and one IPv6 address", key)
		case n.External == "" && !slices.ContainsFunc(n.Subnets, within):
			return errorAt(key, "%s is not a usable address in the network's subnets", text)
		}
		versions[address.Is4()] = true
	}
	return nil
}

// GatewayIn returns the node's address in one of the network's subnets.
func (n JobNetwork) GatewayIn(subnet netip.Prefix) netip.Addr {
	return cmp.Or(AddressIn(subnet, n.Gateways), subnet.Masked().Addr().Next())
}

// AddressIn returns the first of the addresses that is in the subnet, or the zero value.
func AddressIn(subnet netip.Prefix, addresses []string) netip.Addr {
	for _, text := range addresses {
		if address, _ := netip.ParseAddr(text); subnet.Contains(address) {
			return address
		}
	}
	return netip.Addr{}
}

const networkNameRule = "use up to 253 letters, digits, dots, hyphens and underscores"

func isNetworkName(name string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	return name != "" && len(name) <= maxHostName && strings.Trim(name, allowed) == ""
}
