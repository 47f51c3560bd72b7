package client

import (
	"strconv"

	"go.etcd.io/bbolt"
)

func setFormat(s *boltStore, n int) error {
	return s.update(func(tx *bbolt.Tx) error {
		return tx.Bucket(bucketMeta).Put(keyFormat, addChecksum(strconv.AppendInt(nil, int64(n), 10)))
	})
}
