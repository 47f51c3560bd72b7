package state

import (
	"errors"
	"path/filepath"
	"strconv"
	"testing"

	"go.etcd.io/bbolt"

	"cube/api"
)

func TestNewerFormatIsRefused(t *testing.T) {
	path := t.TempDir()
	st, _, err := OpenStore(filepath.Join(path, "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(st.Save(&Changes{}), setFormat(st, stateFormat+1)); err != nil {
		t.Fatal(err)
	}
	if err := st.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(path, Options{}); !errors.As(err, new(*api.Error)) || api.CodeOf(err) != api.CodeIncompatible {
		t.Errorf("a state.db of a newer format gives %v", err)
	}
}

func setFormat(s *BoltStore, n int) error {
	return s.update(func(tx *bbolt.Tx) error {
		return tx.Bucket(bucketMeta).Put(keyFormat, addChecksum(strconv.AppendInt(nil, int64(n), 10)))
	})
}
