package clustertest

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"testing"
	"time"

	"cube/agent/server/network/certificates/certtest"
	"cube/agent/server/security/secrets"
	"cube/api"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func TestAttackSwappedCiphertext(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m, _, _ := placeConfidential(t)
		for _, name := range []string{"site", "stolen"} {
			m.As("root").Expect(200, "", "POST /v1/certificates/"+name, certtest.SelfSigned(t, time.Hour, "a.test"))
		}
		state, fresh := m.Snapshot(), cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s2"))
		key, err := m.Keyring.ClusterKey()
		cubetest.WantCode(t, err, "")
		privateKey := func(name string) string {
			return base64.StdEncoding.EncodeToString(state.CustomCertificate(name).SealedKey)
		}
		ciphertext := func(name string) string {
			c, _ := state.Secret(name)
			return base64.StdEncoding.EncodeToString(c.Versions[0].Sealed)
		}
		for want, swap := range map[string][2]string{
			`secret "db" version 1`:      {ciphertext("db"), ciphertext("other")},
			"web/web env TOKEN":          {state.Job("web").Tasks[0].Env["TOKEN"], ciphertext("other")},
			`decrypt certificate "site"`: {privateKey("site"), privateKey("stolen")},
		} {
			forged := bytes.Replace(m.SaveSnapshot(), []byte(swap[0]), []byte(swap[1]), 1)
			end := len(forged) - sha256.Size
			sum := sha256.Sum256(forged[:end])
			copy(forged[end:], sum[:])
			err := fresh.Snapshots.RestoreSnapshot(cubetest.AsOwner(), bytes.NewReader(forged),
				api.RestoreOptions{RecoveryKey: key.RecoveryKey()}, api.WriteMeta{})
			cubetest.WantWords(t, err, want)
		}
		if fresh.Snapshot().Epoch() != state.Epoch() {
			t.Error("a forged snapshot was restored")
		}
	})
}

func TestSecretsAfterRestore(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		old, _, q := placeConfidential(t)
		key, err := old.Keyring.ClusterKey()
		if err != nil {
			t.Fatal(err)
		}
		saved := old.SaveSnapshot()
		restore := func(o api.RestoreOptions) (*cubetest.Server, error) {
			m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s2"))
			first := m.Replica.Leadership()
			err := m.Snapshots.RestoreSnapshot(cubetest.AsOwner(), bytes.NewReader(saved), o, api.WriteMeta{})
			if err == nil {
				m.LeadsAfter(first)
			}
			q.Epoch = m.Snapshot().Epoch()
			return m, err
		}
		_, err = restore(api.RestoreOptions{})
		cubetest.WantWords(t, err, "its secrets (db, other)")
		cubetest.WantWords(t, err, "the sensitive variables of its jobs (web)")

		m, err := restore(api.RestoreOptions{RecoveryKey: key.RecoveryKey()})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := m.Secrets.AllocationSecrets(t.Context(), &q); err != nil ||
			string(got.Values["db"]) != "hunter2" {
			t.Errorf("with the recovery key: %+v, %v", got, err)
		}
		if m.Register(confidentialJob("hunter4")).Jobs[0].Changed {
			t.Error("with the recovery key, the same job created a new version")
		}

		m, err = restore(api.RestoreOptions{WithoutKey: true})
		if err != nil {
			t.Fatal(err)
		}
		_, err = m.Secrets.AllocationSecrets(t.Context(), &q)
		cubetest.WantWords(t, err, "env TOKEN was lost in a restore without the recovery key. Resubmit the task file")
		key, _ = m.Keyring.ClusterKey()
		_, _, err = secrets.PinnedValue(m.Snapshot(), key, "db", 1)
		cubetest.WantWords(t, err, "was lost in a restore without the recovery key. Run 'cube secret set db'")
		if c, _, err := m.Secrets.Secret(cubetest.AsOwner(), "db", api.Query{}); err != nil || !c.Versions[0].Lost {
			t.Errorf("the secret is not shown as lost: %+v, %v", c, err)
		}
		wantLost := func(n int) {
			t.Helper()
			if status, _, err := m.Jobs.Job(cubetest.AsOwner(), "web", api.Query{}); err != nil ||
				len(status.LostSecrets) != n {
				t.Errorf("want %d lost values in the job's status: %+v, %v", n, status, err)
			}
		}
		wantLost(2)
		m.SetSecret("db", "hunter2")
		wantLost(1)
		if got, _, err := secrets.PinnedValue(m.Snapshot(), key, "db", 1); string(got) != "hunter2" {
			t.Errorf("setting the secret did not repair the old job version: %q, %v", got, err)
		}
		_, err = m.Secrets.RevertSecret(cubetest.AsOwner(), "db", api.SecretRevert{}, api.WriteMeta{})
		cubetest.WantWords(t, err, "was lost")
		if !m.Register(confidentialJob("hunter4")).Jobs[0].Changed {
			t.Error("running the job again did not replace the lost sensitive value")
		}
		wantLost(0)
		m.RestoreSnapshot(m.SaveSnapshot()) // lost values must not prevent later restores
	})
}
