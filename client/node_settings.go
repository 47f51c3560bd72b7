package client

import "cube/api"

// NodeSettings are the fields of Config that can change while the client is running.
type NodeSettings struct {
	Meta     map[string]string
	Reserved api.Resources
	Access   api.NodeAccess
}

// SetNodeSettings replaces the node's settings. In the background, the client then detects its devices and volumes, and
// registers again if anything has changed. Running instances are not stopped, but they are checked against the new
// access lists the next time they start. SetNodeSettings is safe for concurrent use. The caller must not modify s
// afterward.
func (c *Client) SetNodeSettings(s NodeSettings) {
	c.mu.Lock()
	c.cfg.Meta = s.Meta
	c.cfg.Reserved = s.Reserved
	c.cfg.Access = s.Access
	c.mu.Unlock()
	select {
	case c.settingsChanged <- struct{}{}:
	default: // watchNode has not handled the previous change yet
	}
}

func (c *Client) nodeSettings() NodeSettings {
	c.mu.Lock()
	defer c.mu.Unlock()
	return NodeSettings{Meta: c.cfg.Meta, Reserved: c.cfg.Reserved, Access: c.cfg.Access}
}
