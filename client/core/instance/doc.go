// Package instance decides what happens to an allocation on its node: when its instances start, restart and stop,
// whether they are healthy, and in which order sidecars and hooks run. It performs no I/O and reads no clock, so tests
// can replay events in any order.
//
// The runner owns each [Allocation], and drives it in three steps:
//
//  1. Tell it what has happened, by passing an [Event] to [Step].
//  2. Send [SyncHooks] and save the allocation. If Status.Seq has changed, report the status.
//  3. Ask what to do: [Allocation.NextCall], [ScheduleChecks] and [Allocation.Deadline]. The results come back as
//     events.
//
// The client stores each [State] in state.db as JSON, so the names of its fields and the numbers of the stages are part
// of that file's format.
package instance
