package cgroup

import (
	"math"

	"cube/api"
)

// CPUShares returns the weight of a reservation on cgroup v1. One core gets the default weight of a cgroup, so other
// containers on the machine compete on equal terms.
func CPUShares(r api.Resources) int64 {
	const perCore, least, most = 1024, 2, 1 << 18 // the kernel's default and range
	return min(max(least, r.CPU*perCore/1000), most)
}

// CPUWeight is CPUShares for cgroup v2. Like current versions of runc and crun, it follows the curve that maps the
// least, default and greatest shares to the weights 1, 100 and 10,000.
func CPUWeight(r api.Resources) int64 {
	x := math.Log2(float64(CPUShares(r)))
	return int64(math.Ceil(math.Pow(10, (x-1)*(x+126)/612)))
}
