package fingerprint

import "cube/api"

// Settings are the parts of the node's configuration that can change while the client is running.
type Settings struct {
	Meta     map[string]string
	Reserved api.Resources
	Access   api.NodeAccess
}

// Settings returns the current settings.
func (n *Node) Settings() Settings {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.settings
}

// available returns the part of the machine's resources that instances can use.
func (s Settings) available(total api.Resources) api.Resources {
	r := total.Sub(s.Reserved)
	r.CPU, r.Memory, r.Disk = max(0, r.CPU), max(0, r.Memory), max(0, r.Disk)
	return r
}

// SetSettings replaces the settings, and refreshes the description in the background.
func (n *Node) SetSettings(s Settings) {
	n.mu.Lock()
	n.settings = s
	n.mu.Unlock()
	n.RefreshSoon()
}
