package autoscale

import (
	"math"
	"slices"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/api/reason"
)

const (
	// Adding instances late hurts users, while removing them late only costs capacity. The long wait before scaling
	// down keeps the count from flapping when the load fluctuates.
	scaleUpAfter   = 45 * time.Second
	scaleDownAfter = 10 * time.Minute
	// scaleTolerance is how far usage can deviate from the target, as a fraction of the target, before the task is
	// scaled.
	scaleTolerance = 0.1
	// maxSampleGap is the longest time between two samples that still counts as continuous observation.
	maxSampleGap = 3 * autoscaleInterval

	requestsMetric = "requests"
)

// usageSample is one measurement of a task's instances.
type usageSample struct {
	at       time.Time
	measured int // number of instances; excludes those that have just started or aren't running
	// cpu and memory are the sums of the measured instances' usage, each as a percentage of the instance's reservation.
	cpu, memory float64
	missing     bool // a running instance couldn't be measured

	requests        float64 // average number in flight since the previous sample, summed over all edges
	requestsMissing bool    // an edge's count is missing, so the actual total may be higher
}

// scaleInput contains everything that a scaling decision depends on.
type scaleInput struct {
	policy    *api.Scale
	count     int
	deploying bool
	samples   []usageSample // taken since the count or the job last changed, oldest first
	now       time.Time
}

// decideCount returns the count that a task should have, and the reason. A reason is returned even if the count is
// unchanged. decideCount is a pure function.
func decideCount(in scaleInput) (int, api.Reason) {
	limits, err := in.policy.LimitsAt(in.now)
	atMin := reason.ScaleMin.New(limits.Min, limits.Cron)
	atMax := reason.ScaleMax.New(limits.Max, limits.Cron)
	switch {
	case err != nil:
		return in.count, reason.FromText(err.Error())
	case in.deploying:
		return in.count, reason.JobUpdating.New()
	case !in.policy.HasTarget():
		return limits.Min, reason.ScaleScheduled.New(limits.Cron)
	case in.count < limits.Min:
		return limits.Min, atMin
	case in.count > limits.Max || limits.Max == 0:
		return limits.Max, atMax
	}
	count, why := in.followUsage()
	switch {
	case count < limits.Min:
		return limits.Min, reason.Join(why, atMin)
	case count > limits.Max:
		return limits.Max, reason.Join(why, atMax)
	}
	return count, why
}

// followUsage returns the desired count based on the samples, ignoring the limits.
//
// As in Kubernetes' horizontal pod autoscaler, unmeasured instances are treated conservatively: they count as idle when
// scaling up, and as running at the target when scaling down. A task whose new instances can't be placed therefore
// doesn't keep growing. Likewise, an incomplete request count can scale a task up, but never down.
func (in *scaleInput) followUsage() (int, api.Reason) {
	if len(in.samples) == 0 {
		return in.count, reason.UsageMissing.New()
	}
	latest := in.samples[len(in.samples)-1]
	switch {
	case latest.missing || in.now.Sub(latest.at) > maxSampleGap:
		return in.count, reason.UsageMissing.New()
	case latest.measured == 0 && !in.policy.HasResourceTarget():
		return in.count, reason.NoneHealthy.New()
	case latest.measured == 0:
		return in.count, reason.WarmingUp.New(warmUp)
	}
	count := float64(in.count)
	high := func(s usageSample) bool { return in.needed(s) > count*(1+scaleTolerance) }
	if window := in.sustained(scaleUpAfter, high); window != nil {
		needed := 2 * count
		for _, s := range window { // Use the lowest sample, so that a spike doesn't determine the count.
			needed = min(needed, in.needed(s))
		}
		const roundingError = 1e-9
		return int(math.Ceil(needed - roundingError)), in.describe(window, brief.Duration(scaleUpAfter))
	}
	if latest.requestsMissing {
		return in.count, reason.RequestsMissing.New()
	}
	// Only remove instances if the remaining ones would stay within the target. Otherwise, they would be added again.
	fewer := in.count - max(1, in.count/10)
	low := func(s usageSample) bool {
		needed := in.needed(s) + float64(max(0, in.count-s.measured))
		return !s.requestsMissing && needed <= min(float64(max(1, fewer)), count*(1-scaleTolerance))
	}
	if window := in.sustained(scaleDownAfter, low); window != nil {
		return fewer, in.describe(window, brief.Duration(scaleDownAfter))
	}
	return in.count, in.describe([]usageSample{latest}, "")
}

// needed returns the number of instances that would bring the measured usage to the target.
func (in *scaleInput) needed(s usageSample) float64 {
	m := in.busiest(s)
	return m.total / m.target
}

// scaleMetric is a task's total load for one metric, along with the per-instance target.
type scaleMetric struct {
	name          string
	total, target float64
}

// busiest returns the metric that is highest relative to its target. The policy must have a target.
func (in *scaleInput) busiest(s usageSample) (highest scaleMetric) {
	for _, m := range []scaleMetric{{"CPU", s.cpu, in.policy.CPU}, {"memory", s.memory, in.policy.Memory},
		{requestsMetric, s.requests, float64(in.policy.Requests)}} {
		if m.target <= 0 {
			continue
		}
		if highest.target == 0 || m.total/m.target > highest.total/highest.target {
			highest = m
		}
	}
	return highest
}

// sustained returns the latest samples that cover the given period, provided that they have no gaps and all meet the
// condition. Otherwise, it returns nil.
func (in *scaleInput) sustained(period time.Duration, condition func(usageSample) bool) []usageSample {
	next := in.now
	for i, s := range slices.Backward(in.samples) {
		hasGap := s.missing || s.measured == 0 || next.Sub(s.at) > maxSampleGap
		if hasGap || !condition(s) {
			return nil
		}
		if in.samples[len(in.samples)-1].at.Sub(s.at) >= period {
			return in.samples[i:]
		}
		next = s.at
	}
	return nil
}

// describe reports the average load in the given samples: usage per instance, or requests for the whole task.
func (in *scaleInput) describe(window []usageSample, period string) api.Reason {
	var sum usageSample
	for _, s := range window {
		sum.measured += s.measured
		sum.cpu += s.cpu
		sum.memory += s.memory
		sum.requests += s.requests
	}
	m := in.busiest(sum)
	if m.name == requestsMetric {
		requests := int64(math.Round(m.total / float64(len(window))))
		return reason.Requests.New(requests, in.policy.Requests, period)
	}
	percent := int64(math.Round(m.total / float64(sum.measured)))
	return reason.Utilization.New(m.name, percent, m.target, period)
}
