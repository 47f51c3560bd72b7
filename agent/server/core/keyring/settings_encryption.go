package keyring

import (
	"encoding/base64"

	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/seal"
)

const settingLabel = "setting "

// SealSettings returns a copy of the settings with encrypted credentials. Equal settings give equal results.
func SealSettings(key *seal.Key, s *api.Settings) *api.Settings {
	return s.ReplaceCredentials(func(place string, value api.Credential) api.Credential {
		if value == "" {
			return ""
		}
		sealed := key.SealDeterministic(settingLabel+place, []byte(value))
		return api.Credential(base64.StdEncoding.EncodeToString(sealed))
	})
}

// openedSettings caches the result of Service.Settings.
type openedSettings struct {
	key            *seal.Key // nil until this server has loaded the state
	sealed, opened *api.Settings
}

// Settings returns a snapshot's settings with decrypted credentials. Those that were lost in a restore without the
// recovery key are empty. The caller must not modify the result.
func (s *Service) Settings(snapshot *fsm.Snapshot) *api.Settings {
	key, _ := s.ClusterKey()
	sealed := snapshot.Settings()
	if c := s.cachedSettings.Load(); c != nil && c.key == key && c.sealed == sealed {
		return c.opened
	}
	opened := sealed.ReplaceCredentials(func(place string, text api.Credential) api.Credential {
		ciphertext, err := base64.StdEncoding.DecodeString(string(text))
		if err != nil || text == "" || key == nil {
			return ""
		}
		value, _ := key.Open(settingLabel+place, ciphertext) // Whoever needs the credential reports that it is empty.
		return api.Credential(value)
	})
	s.cachedSettings.Store(&openedSettings{key: key, sealed: sealed, opened: opened})
	return opened
}
