package api

// ID identifies an allocation or an evaluation. IDs increase monotonically. The high 32 bits hold the cluster epoch,
// and the low 32 bits come from a counter in the state store. Restoring a snapshot starts a new epoch so that IDs from
// the discarded state are never reused. Zero is not a valid ID.
//
// The numeric form is internal. Users see the string returned by IDText.Format.
type ID uint64

func MakeID(epoch, counter uint32) ID { return ID(epoch)<<32 | ID(counter) }

func (id ID) Epoch() uint32 { return uint32(id >> 32) }
