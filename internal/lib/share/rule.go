// Package share divides a limited resource among its holders, such as namespaces or callers, so that one holder can't
// lock out the others. A Rule decides who may have more, and a Pool does the counting. website/docs/reference/limits.md
// lists the shared resources that users may run out of.
//
// A cluster is for one team, so shares among namespaces only guard against accidents. Give a new resource a plain
// limit.
package share

import "cube/api"

// Rule reports whether a holder that has own units may take n more, while all holders together have total.
type Rule func(own, total, n int64) bool

// Soft is the rule for a limit that may be exceeded a little, such as a number of goroutines. One holder may use the
// whole limit. Every other holder still gets an eighth of it on top, and at least one unit.
func Soft(limit int64) Rule {
	return func(own, total, n int64) bool { return total+n <= limit || own+n <= max(1, limit/8) }
}

// Hard is the rule for a capacity that can't be exceeded, such as a disk. A holder may have four times as much as it
// leaves free. One that is alone gets four fifths, and those that have the most are refused first (Choudhury and Hahne,
// "Dynamic Queue Length Thresholds for Shared-Memory Packet Switches").
func Hard(capacity int64) Rule {
	return func(own, total, n int64) bool { return own+n <= 4*(capacity-total-n) }
}

// Fixed limits each holder, and all of them together.
func Fixed(each, all int64) Rule {
	return func(own, total, n int64) bool { return own+n <= each && total+n <= all }
}

// Each refuses a holder once it has reached the limit. The request that crosses the limit is granted, so nothing is too
// large to be granted eventually. There is no total, so the rule only suits holders that an administrator creates.
func Each(limit int64) Rule {
	return func(own, _, _ int64) bool { return own < limit }
}

// UnlessSingleTeam waives the rule for the default namespace while no other namespace holds anything. A cluster that
// doesn't use namespaces can then use the whole resource, whose total the caller has to limit.
func (r Rule) UnlessSingleTeam(namespace api.Root) Rule {
	return func(own, total, n int64) bool {
		singleTeam := namespace == api.DefaultNamespace && own == total
		return singleTeam || r(own, total, n)
	}
}
