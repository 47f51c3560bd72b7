package certificates

import (
	"bytes"
	"context"
	"time"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/api/brief"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/protocol/seal"
)

// CustomLoop is the leader's loop for custom certificates. It picks up new versions of their secrets and warns before
// they expire.
type CustomLoop struct {
	loop.State
	ClusterKey func() (*seal.Key, error)
	ReadSecret SecretReader
}

// Run runs the loop until ctx is canceled or a write fails.
func (l *CustomLoop) Run(ctx context.Context) error {
	for {
		changed := l.Machine.Watch(fsm.WatchKey{Table: fsm.TableSecrets})
		snapshot := l.Machine.Snapshot()
		for c := range snapshot.CustomCertificates() {
			if err := l.refresh(snapshot, c); err != nil {
				return err
			}
		}
		if !signal.Wait(ctx, changed, time.Now().Add(time.Minute)) {
			return nil
		}
	}
}

func (l *CustomLoop) refresh(snapshot *fsm.Snapshot, old *fsm.CustomCertificate) error {
	clusterKey, err := l.ClusterKey()
	if err != nil {
		return err
	}
	update := &fsm.SetCertificate{Certificate: *old, IfIndex: old.ModifyIndex}
	c := &update.Certificate
	if c.ChainSecret != "" {
		l.followSecrets(snapshot, clusterKey, c)
	}
	warning := expiryWarning(c, l.Now())
	warningDue := warning != "" && !c.Warned
	if warningDue && len(snapshot.HostsUsing(c.Name)) > 0 {
		c.Warned = true
		update.Event = warning
		l.Logger.Warn(wording.Reason(warning))
	}
	unchanged := samePair(&c.KeyPair, &old.KeyPair) && c.Problem == old.Problem
	if unchanged && update.Event == "" {
		return nil
	}
	if err := l.Apply(update); api.CodeOf(err) != api.CodeConflict {
		return err
	}
	return nil // Another certificate has just used up the remaining space. The next pass will report the problem.
}

// followSecrets copies the secrets' values into c if they are usable. The chain and the key are updated separately, so
// they can briefly be mismatched. Until they match, the edges keep the previous pair.
func (l *CustomLoop) followSecrets(snapshot *fsm.Snapshot, clusterKey *seal.Key, c *fsm.CustomCertificate) {
	request := api.CertificateRequest{CertificateSecrets: c.CertificateSecrets}
	next, err := NewCustom(c.Name, request, l.ReadSecret, clusterKey, l.Now())
	if err == nil && !samePair(&c.KeyPair, &next.KeyPair) {
		err = snapshot.CheckRoomForCustom(next)
	}
	if err != nil {
		c.Problem = reason.SecretsUnusable.New(reason.FromText(err.Error()))
		return
	}
	if host := snapshot.UncoveredHost(c.Name, &next.CertificateInfo); host != "" {
		c.Problem = reason.SecretsUnusable.New(
			reason.HostNotCovered.New(c.Name, host, brief.List(next.Hosts, 5)))
		return
	}
	c.Warned = c.Warned && samePair(&c.KeyPair, &next.KeyPair)
	c.KeyPair = next.KeyPair
	c.Problem = ""
}

func samePair(a, b *fsm.KeyPair) bool {
	return bytes.Equal(a.Chain, b.Chain) && bytes.Equal(a.SealedKey, b.SealedKey)
}
