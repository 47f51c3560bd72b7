package client

import "cube/api"

// NodeSettings are the fields of Config that can change while the client is running.
type NodeSettings struct {
	Meta     map[string]string
	Reserved api.Resources
	Access   api.NodeAccess
}

func (c *Client) nodeSettings() NodeSettings {
	c.mu.Lock()
	defer c.mu.Unlock()
	return NodeSettings{Meta: c.cfg.Meta, Reserved: c.cfg.Reserved, Access: c.cfg.Access}
}

// available returns the part of the machine's resources that instances can use.
func (s NodeSettings) available(total api.Resources) api.Resources {
	r := total.Sub(s.Reserved)
	r.CPU, r.Memory, r.Disk = max(0, r.CPU), max(0, r.Memory), max(0, r.Disk)
	return r
}
