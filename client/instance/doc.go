// Package instance decides what happens to an allocation on its node: when its instances start, restart and stop,
// whether they are healthy, and in which order sidecars and hooks run. It performs no I/O and reads no clock, so tests
// can replay events in any order.
//
// The caller owns each [Allocation], and drives it in three steps:
//
//  1. Tell it what has happened. [Step] takes an [Event]. [Diff], [Allocation.Apply] and [ApplyDirective] take the
//     servers' decisions. [Allocation.Reattach] takes the instances that a driver has found after an agent restart.
//  2. Call [Allocation.SyncHooks] and save the allocation. If Status.Seq has changed, report the status.
//  3. Ask what to do: [Allocation.NextCall], [Allocation.DueChecks] and [Allocation.Deadline]. The results come back as
//     events.
//
// Only this package changes an allocation's stage and status. The client stores allocations in state.db as JSON, so the
// names of their fields and the numbers of the stages are part of that file's format.
package instance
