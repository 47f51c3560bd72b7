package seal

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
)

// VolumeBackupHash returns a keyed hash, in hexadecimal. k must be the recovery key. If the result ever changes, no
// existing backup of a volume can be found or read.
func (k *Key) VolumeBackupHash(purpose, text string) string {
	mac := hmac.New(sha256.New, k.raw)
	fmt.Fprintf(mac, "volume backup %s\n%s", purpose, text)
	return hex.EncodeToString(mac.Sum(nil))
}

// VolumeBackupFolder returns the name of the cluster's folder among the volume backups in a store.
func (k *Key) VolumeBackupFolder() string { return k.VolumeBackupHash("folder", "")[:12] }

// VolumeBackupPassword returns the password of the restic repository with the name NAMESPACE/VOLUME/GENERATION.
func (k *Key) VolumeBackupPassword(name string) string { return k.VolumeBackupHash("password", name) }
