package server

import (
	"errors"
	"fmt"

	"cube/agent/server/certificates"
	"cube/api"
	"cube/fsm"
	"cube/internal/seal"
)

// checkUnsigned rejects a backup without a valid signature if its keys were encrypted with clusterKey, because the
// cluster with that key signs all of its backups. Unsigned backups are only accepted when the operator explicitly
// restores without the recovery key, in which case the signature can't be verified.
func checkUnsigned(saved *fsm.Snapshot, clusterKey *seal.Key) error {
	if _, err := openKeys(saved, clusterKey); errors.Is(err, seal.ErrWrongKey) {
		return nil
	}
	return api.Errorf(api.CodeInvalid, "the backup has an invalid signature and may have been tampered with: "+
		"check who can write to the store, and choose another backup")
}

// checkCiphertexts rejects a snapshot in which encrypted values were modified or swapped. The checksum has already
// ruled out accidental corruption. Values encrypted with a different key are accepted, since they indicate a lost key
// rather than tampering.
func checkCiphertexts(saved *fsm.Snapshot, key *seal.Key) error {
	damaged := certificates.Damaged(saved, key)
	for c := range saved.Secrets() {
		for _, v := range c.Versions {
			if _, err := key.Open(secretLabel+c.Name, v.Sealed); errors.Is(err, seal.ErrDamaged) {
				damaged = append(damaged, fmt.Sprintf("secret %q version %d", c.Name, v.Version))
			}
		}
	}
	for current := range saved.Jobs() {
		for _, j := range saved.Versions(current.Name) {
			j.ReplaceSensitive(func(location, text string) string {
				if _, err := openSensitive(key, location, text); errors.Is(err, seal.ErrDamaged) {
					damaged = append(damaged, fmt.Sprintf("%s in job version %d", location, j.Version))
				}
				return ""
			})
		}
	}
	if len(damaged) > 0 {
		return api.Errorf(api.CodeInvalid, "the snapshot was modified after it was saved: cannot decrypt %s",
			api.FirstOf(damaged, 5))
	}
	return nil
}
