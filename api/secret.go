package api

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// MaxSecretSize is the maximum size of a secret's value in bytes.
const MaxSecretSize = 64 << 10

// Secrets is the API for managing secrets. Names include the namespace, as in "shop:db-password". SecretValue is the
// only method that reveals a secret's value.
type Secrets interface {
	ListSecrets(ctx context.Context, q Query) ([]*Secret, ReadMeta, error)
	Secret(ctx context.Context, name string, q Query) (*Secret, ReadMeta, error)
	SecretValue(ctx context.Context, name string, version uint64) (*SecretValue, error)
	SetSecret(ctx context.Context, name string, value []byte, w WriteMeta) (*SecretChange, error)
	SetSecrets(ctx context.Context, r SecretBatch, w WriteMeta) (*SecretChange, error)
	RevertSecret(ctx context.Context, name string, r SecretRevert, w WriteMeta) (*SecretChange, error)
	DeleteSecret(ctx context.Context, name string, w WriteMeta) error
}

// Secret describes a secret without revealing its value.
type Secret struct {
	Name     string
	Versions []SecretVersion // newest first; never empty
}

// SecretVersion describes one version of a secret.
type SecretVersion struct {
	Version uint64
	SetAt   time.Time
	SetBy   string
	CopyOf  uint64   `json:",omitempty"` // the version that was reverted to, if any
	UsedBy  []string `json:",omitempty"` // jobs whose current version or live instances use this version
	Lost    bool     `json:",omitempty"` // the version was restored from a snapshot and cannot be decrypted
}

// SecretValue is the decrypted value of one version of a secret.
type SecretValue struct {
	Name    string
	Version uint64
	Value   []byte
}

// SecretRevert selects the version to revert to.
type SecretRevert struct {
	To uint64 `json:",omitempty"` // 0 selects the version before the current one
}

// SecretChange is the result of setting or reverting a secret.
type SecretChange struct {
	Name       string
	Version    uint64
	Changed    bool // false if the secret already had this value
	Registered      // job versions created to roll out the new value
	// Skipped lists the jobs that keep the old value because their deployment is paused or has failed.
	Skipped []string `json:",omitempty"`
	// Routes lists the routes whose password this is. They use the new value at once.
	Routes []string `json:",omitempty"`
	// Others lists the remaining secrets of a batch. Name is the first in alphabetical order.
	Others []StoredSecret `json:",omitempty"`
}

// StoredSecret is the result for one secret of a batch.
type StoredSecret struct {
	Name    string
	Version uint64
	Changed bool // false if the secret already had this value
}

// A batch is one entry in the Raft log.
const (
	maxBatchSecrets = 100
	maxBatchBytes   = 4 * MaxSecretSize
)

// SecretBatch holds new values for secrets of one namespace.
type SecretBatch struct {
	Values map[string][]byte // required; by name
}

// Complete validates the batch, and makes its names canonical.
func (b *SecretBatch) Complete() error {
	names := sortedKeys(b.Values)
	values := map[string][]byte{}
	size := 0
	if len(names) == 0 || len(names) > maxBatchSecrets {
		return Errorf(CodeInvalid, "set between 1 and %d secrets at once, got %d", maxBatchSecrets, len(names))
	}
	for _, given := range names {
		name, err := CheckSecretName(given)
		if err != nil {
			return err
		}
		size += len(b.Values[given])
		if err := CheckSecretValue(b.Values[given]); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		switch {
		case values[name] != nil:
			return Errorf(CodeInvalid, "secret %q is given twice", name)
		case NamespaceOf(name) != NamespaceOf(names[0]):
			return Errorf(CodeInvalid, "%q and %q are in different namespaces: set them separately", names[0], name)
		case size > maxBatchBytes:
			return Errorf(CodeTooLarge, "the values must not exceed %d KiB in total", maxBatchBytes>>10)
		}
		values[name] = b.Values[given]
	}
	b.Values = values
	return nil
}

// CheckSecretName validates the name of a secret and returns it in canonical form, which has no "default:" prefix.
func CheckSecretName(name string) (string, error) {
	namespace, rest := SplitName(name)
	if err := CheckRootNamespace(namespace); err != nil {
		return "", err
	}
	if err := checkBareSecretName(rest); err != nil {
		return "", Errorf(CodeInvalid, "%w", err)
	}
	return QualifiedName(namespace, rest), nil
}

// checkBareSecretName is more lenient than CheckName, because secrets are often named after variables or files.
func checkBareSecretName(name string) error {
	startsAlphanumeric := name != "" && strings.Contains(alphanumerics, name[:1])
	if !startsAlphanumeric || len(name) > MaxNameLength || strings.Trim(name, alphanumerics+"-_.") != "" {
		return fmt.Errorf("invalid secret name %.80q: use up to %d letters, digits, hyphens, underscores and dots, starting with a letter or digit", name, MaxNameLength)
	}
	return nil
}

// CheckSecretValue rejects values that are empty or too large. An empty value usually comes from an unset shell
// variable.
func CheckSecretValue(value []byte) error {
	switch {
	case len(value) == 0:
		return Errorf(CodeInvalid, "secret value must not be empty")
	case len(value) > MaxSecretSize:
		return Errorf(CodeTooLarge, "secret value must not exceed %d KiB", MaxSecretSize>>10)
	}
	return nil
}
