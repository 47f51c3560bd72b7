package tunnel

import (
	"net"
	"net/netip"
	"slices"

	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

// kernel is the kernel's WireGuard device.
type kernel struct{ slot slot }

func (k kernel) read() (deviceState, error) {
	c, err := wgctrl.New()
	if err != nil {
		return deviceState{}, err
	}
	defer c.Close()
	d, err := c.Device(k.slot.String())
	if err != nil {
		return deviceState{}, err
	}
	state := deviceState{configured: d.ListenPort == int(k.slot.port()), key: d.PrivateKey, peers: peerSet{}}
	for _, p := range d.Peers {
		var address netip.Addr
		if len(p.AllowedIPs) == 1 {
			address, _ = netip.AddrFromSlice(p.AllowedIPs[0].IP.To4())
		}
		endpoint := p.Endpoint.AddrPort()
		state.peers[p.PublicKey] = peer{address: address, keepalive: p.PersistentKeepaliveInterval,
			endpoint: netip.AddrPortFrom(endpoint.Addr().Unmap(), endpoint.Port()),
			sent:     p.TransmitBytes, received: p.ReceiveBytes, handshake: p.LastHandshakeTime}
	}
	return state, nil
}

func (k kernel) write(key wgtypes.Key, changes peerSet) error {
	c, err := wgctrl.New()
	if err != nil {
		return err
	}
	defer c.Close()
	port := int(k.slot.port())
	if err := c.ConfigureDevice(k.slot.String(), wgtypes.Config{PrivateKey: &key, ListenPort: &port}); err != nil {
		return err
	}
	var peers []wgtypes.PeerConfig
	for key, p := range changes {
		config := wgtypes.PeerConfig{PublicKey: key, Remove: !p.address.IsValid()}
		if !config.Remove {
			config.ReplaceAllowedIPs = true
			config.AllowedIPs = []net.IPNet{{IP: p.address.AsSlice(), Mask: net.CIDRMask(32, 32)}}
			config.PersistentKeepaliveInterval = &p.keepalive
		}
		if p.endpoint.IsValid() {
			config.Endpoint = net.UDPAddrFromAddrPort(p.endpoint)
		}
		peers = append(peers, config)
	}
	// Given more than 32 peers, wgctrl sends a message for each.
	for batch := range slices.Chunk(peers, 32) {
		if err := c.ConfigureDevice(k.slot.String(), wgtypes.Config{Peers: batch}); err != nil {
			return err
		}
	}
	return nil
}
